-- _begin_claim: checks the arguments of a claim, maintains its queue, and returns what
-- _run_claim needs to lease the jobs.
--
-- Locks:  as _maintain_if_due and _evaluate_next_in_lanes.
-- Raises: JQ001 if the queue does not exist; 22023 for a null queue or an invalid worker or
--         visibility_timeout.
-- Notes:  `max_jobs` is null if the claim must lease nothing. `custom_timeout` is the caller's
--         visibility_timeout. The other results describe the queue. The planner settings are those
--         of _run_claim.
create or replace function _begin_claim(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  inout write_limit bigint,
  out max_jobs integer,
  out custom_timeout interval,
  out id bigint,
  out version bigint,
  out default_timeout interval,
  out max_attempts integer,
  out max_run_time interval,
  out has_limits boolean,
  out has_groups boolean,
  out has_side_rows boolean
)
language plpgsql
volatile
set search_path from current
as $$
declare
  has_pause boolean;
  must_read_lanes boolean;
  may_proceed boolean;
begin
  -- 1. Read the queue.
  loop
    select q.id, q.version, q.visibility_timeout, q.max_attempts, q.paused,
      coalesce(q.max_running, q.rate_limit) is not null,
      exists (
        select from lane l
        where l.id between _first_lane(q.id) and _last_lane(q.id)
          and (l.ordered or _lane_has_side_rows(l)))
    into id, version, default_timeout, max_attempts, has_pause, has_limits, must_read_lanes
    from queue q
    where q.name = _begin_claim.queue collate "C" and q.current;
    exit when found;
    -- test point: claim missing queue
    perform _find_queue(queue);  -- Raises an error, unless the queue has just been created.
  end loop;

  -- 2. Check the arguments.
  if visibility_timeout is not null then
    perform _check_lease('visibility_timeout', visibility_timeout);
    custom_timeout := _fixed_interval(visibility_timeout);
  end if;
  if not _is_worker_label(worker) then
    raise exception 'worker must be a label of 1 to 200 bytes'
      using errcode = '22023',
        detail = coalesce('worker has ' || octet_length(worker) || ' bytes', 'worker is null'),
        hint = 'Use the host name and process id, for example.';
  end if;

  -- 3. Maintain the queue, even if it is paused, since there may be no separate sweeper.
  may_proceed := case when n > 0 then _maintain_if_due(id) end;
  if may_proceed is not null then
    if not may_proceed then
      -- The watermark is within a long run of jobs past expires_at, which this claim would read.
      return;
    end if;
    -- Maintenance may have added jobs, such as the queue's first one with a group.
    must_read_lanes := true;
  end if;

  -- 4. Prepare for groups, dependencies, max_run_time and named limits. A plain queue has none.
  if must_read_lanes then
    write_limit := coalesce(write_limit, _new_write_limit());
    select bool_or(l.ordered), bool_or(_lane_has_side_rows(l)) into has_groups, has_side_rows
    from lane l where l.id between _first_lane(_begin_claim.id) and _last_lane(_begin_claim.id);
    -- One flag of the lane covers jobs that wait for others, max_run_time and named limits.
    if has_side_rows then
      -- Even a call that claims nothing applies on_dead to the first jobs.
      perform _evaluate_next_in_lanes(id, greatest(n, 0), write_limit);
      max_run_time := _queue_run_limit(id);
      has_limits := has_limits or exists (select from _queue_limits(id));
    end if;
  end if;

  -- 5. Decide how many jobs to lease. This comes last, because stages 3 and 4 make jobs ready.
  if (n > 0) is not true then
    return;
  elsif has_pause then
    -- A timed pause may have reached its end.
    if _pause_end(id) > _now() then
      return;
    end if;
  end if;
  if max_bytes is null then
    max_jobs := n;
  else
    max_jobs := _count_within_bytes(id, n, max_bytes);
  end if;
end
$$;
