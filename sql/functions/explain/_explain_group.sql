-- _explain_group: returns what keeps a job from a slot of its group: a dead job, the group's pause
-- or rate, and a live job.
--
-- Notes:  Follows the order of _next_in_groups.
create or replace function _explain_group(target queue, subject job, clock timestamptz)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  tail constant timestamptz := _queue_tail(target.id, clock);
  limits record;
  ahead bigint[];
begin
  -- 1. Report the reasons that stop the whole group.
  return query
  select 'blocked group',
    format('dead job %s blocks the group until it is redriven, discarded or unblocked', d.id),
    d.id, null::timestamptz
  from dead_job d
  where d.queue_id = target.id and d.group_key = subject.group_key and d.blocks
  limit 1;

  select * into limits from _group_limits(target, subject.group_key, clock);
  if limits.paused_until is not null then
    return query select 'group paused',
      case limits.paused_until when 'infinity' then 'the group is paused until it is resumed'
        else 'the group is paused' end,
      null::bigint, nullif(limits.paused_until, 'infinity');
  end if;
  -- held_until is the later of the ends of the pause and of the exhausted rate. The rate is no
  -- reason if the pause outlasts it.
  if limits.held_until is distinct from limits.paused_until then
    return query select 'group rate limit',
      format('the group has reached its rate limit of %s per %s',
        limits.rate_limit, limits.rate_interval),
      null::bigint, limits.held_until;
  end if;
  if limits.slots = unlimited() then
    return;
  end if;

  -- 2. Find the jobs that have the group's slots or will get them next. Jobs with unmet
  -- prerequisites do not count, because a claim parks them first.
  ahead := array(
    select candidate.id
    from (
      -- The slot holders. One that is running or not due counts whatever its prerequisites.
      select j.id, j.lease_until is not null as leased, _has_started(j.token) as started,
        coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key = subject.group_key
        and j.turn = _turn_holds_slot()
        and j.run_at >= tail
        and (j.lease_until is not null or j.run_at > clock
          or not _needs_evaluation(j.linked, j.children)
          or not exists (select from _explain_links(j.id, j.waits_for, j.on_dead)))
      union all
      -- The first jobs in each other state. Only queued jobs are known to lie above the tail.
      select first.id, false,
        _has_started(first.token) and state.turn <> _turn_parked_group(), first.due
      from (
        values (_turn_queued(), tail), (_turn_unparked(), '-infinity'),
          (_turn_parked_group(), '-infinity')
      ) state (turn, since)
      cross join lateral (
        select x.id, x.token, x.due
        from (
          select j.*, coalesce(j.resume_at, j.run_at) as due
          from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = subject.group_key
            and j.turn = state.turn
            and j.turn <> _turn_holds_slot()
            and coalesce(j.resume_at, j.run_at) between state.since and clock
          order by due, j.id
          -- The conditions below can skip up to 1,000 jobs, which bounds the cost of the call.
          limit limits.slots + 1000
        ) x
        -- A queued job that is suspended or not due takes no slot. An expired job takes one only if
        -- its death will block the group.
        where (x.turn <> _turn_queued() or x.run_at <= clock)
          and (x.expires_at is null or x.expires_at > clock or target.dead_group = 'block')
          and (not _needs_evaluation(x.linked, x.children)
            or not exists (select from _explain_links(x.id, x.waits_for, x.on_dead)))
        limit limits.slots
      ) first
    ) candidate
    order by candidate.leased desc, candidate.started desc, candidate.due, candidate.id
    limit limits.slots);

  -- 3. The job waits for its group if other jobs take all slots.
  if cardinality(ahead) = limits.slots and subject.id <> all (ahead) then
    return query select 'group',
      format('job %s is ahead in the group, and group_limit is %s', ahead[1], limits.slots),
      ahead[1], null::timestamptz;
  end if;
end
$$;
