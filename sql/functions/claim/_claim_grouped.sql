-- _claim_grouped: claims up to n jobs from a queue with groups. `linked` means that the queue may
-- have dependencies, and `together` that the caller is claim_group.
--
-- Locks:  the claimed rows (SKIP LOCKED); as _scan_candidates and _park_group_backlog, which can
--         take hundreds of group locks; as _defer_suspects.
-- Raises: 25001 above READ COMMITTED, because an old snapshot can miss slot holders.
-- Notes:  1. Scan the queue in claim order and lock groups until there are n candidates.
--         2. Evaluate dependencies.
--         3. Select the next jobs of each group, in a snapshot taken under the group locks.
--         4. Lease them. A job keeps its slot through retries and releases. Under
--            max_running it is flagged as awaited, so that the end of its lease notifies.
--         5. If the claim is short or skipped many jobs, park the backlog, so that an idle consumer
--            is notified when a slot is freed. _maintain_queue parks the rest.
--         6. If concurrent claims took all candidates, or steps 2 or 5 may have exposed more,
--            repeat for up to six rounds. The result can have fewer than n jobs.
--         Under round robin, _round_robin_candidates replaces steps 1 to 3 of the first round. A
--         batch of ungrouped jobs for claim_group is left to the second round.
create or replace function _claim_grouped(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  linked boolean,
  together boolean default false,
  round integer default 1
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz := _now();
  target constant queue := _find_queue(queue);
  run_time constant interval := case when linked then _queue_run_limit(target.id) end;
  rotating constant boolean := round = 1 and exists (
    select from queue_option o
    where o.queue_id = target.id and o.name = 'group_order' and o.value = '"round_robin"');
  front record;
  free bigint[] := array[]::bigint[];
  candidates tid[];
  ungrouped bigint[];
  evaluated boolean;
  taken bigint;
  short boolean;
  again boolean;
  tail timestamptz;
begin
  if target.paused or n is null or n < 1 then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');

  if rotating then
    front := _round_robin_candidates(target, case when together then 1 else n end, linked);
    candidates := front.candidates;
    clock := _now();
    tail := case when together then _queue_tail(target.id, clock) end;
  else
    front := _scan_candidates(target, n, together, round);
    free := front.free;
    -- Read the tail under the group locks: a slot holder may be in a lane that was just added.
    tail := _queue_tail(target.id, clock);
    evaluated := cardinality(front.unevaluated) > 0
      and _evaluate_deps(front.unevaluated[:1000]) > 0;
    if linked then
      perform _evaluate_group_heads(target, front.groups);
    end if;
    -- test point: grouped claim clock
    clock := _now();
    candidates := case target.group_limit
      when 1 then _first_in_groups(target, front.groups, tail, clock)
      else _next_in_groups(
        target, front.groups, case when front.enough then front.shares end, tail, clock, null)
    end;
    if round > 2 or target.group_limit > 1 then
      -- A widened scan or a group with several slots can yield more than n candidates.
      candidates := _order_candidates(free, candidates, target.group_limit = 1);
      ungrouped := free;
      free := '{}';
    end if;
  end if;
  if together and cardinality(candidates) > 0 then
    candidates := _choose_batch(target, candidates, ungrouped, n, tail, clock);
    clock := _now();
  end if;
  -- test point: grouped claim update
  return query
  with claimed as (
    update job j
    set token = greatest(j.token, (select pg_sequence_last_value('epoch')) << 32) + 1,
      attempt = j.attempt + 1,
      turn = case when j.group_key is not null then _turn_holds_slot() else j.turn end,
      awaited = case when target.max_running is null then j.awaited else true end,
      worker = _claim_grouped.worker,
      lease_until = least(clock + coalesce(
        _claim_grouped.visibility_timeout,
        j.visibility_timeout,
        case when j.settings = target.version then target.visibility_timeout
          else _version_timeout(j.settings) end),
        case when _has_side_rows(j) or run_time is not null
          then _start_deadline(j.id, j.token, run_time, clock) end)
    where j.ctid = any (array(
        select x.ctid
        from job x
        where x.id = any (free)
          and x.group_key is null
          and x.run_at <= clock
          and x.lease_until is null
          and (x.expires_at is null or x.expires_at > clock)
        for update skip locked
      ) || array(
        select x.ctid
        from unnest(candidates) u (ctid)
        cross join lateral (
          select y.ctid
          from job y
          where y.ctid = u.ctid
            and y.run_at <= clock
            and y.lease_until is null
            and (y.expires_at is null or y.expires_at > clock)
          for update skip locked
        ) x
        limit n - cardinality(free)
      ))
    returning j.id, j.token, j.payload, j.headers, j.attempt, j.max_attempts, j.settings, j.lane_id,
      j.group_key, j.run_at, j.resume_at, j.enqueued_at, j.lease_until, j.last_error, j.parent_id,
      j.children
  )
  select
    c.id, c.token, _claim_grouped.queue, c.payload, c.headers, c.attempt,
    coalesce(
      c.max_attempts,
      case when c.settings = target.version then target.max_attempts
        else (select q.max_attempts from queue q where q.version = c.settings) end),
    _priority_of(c.lane_id), c.group_key,
    case when c.attempt > 1 then c.run_at else coalesce(c.resume_at, c.run_at) end,
    c.enqueued_at, c.lease_until, clock, c.last_error, c.parent_id,
    nullif(c.children, 0)
  from claimed c
  where not exists (select from claimed a where _may_be_suspect(a.last_error)) or c.id <> all ((
    select _defer_suspects(array(select a.id from claimed a), _claim_grouped.worker))::bigint[])
  order by case when together then coalesce(c.resume_at, c.run_at) end,
    case when not together then -c.lane_id end, case when not together then c.run_at end, c.id;

  get diagnostics taken = row_count;
  -- A concurrent claim may have taken the next job of a group that the scan counted.
  short := taken < case when together or front.enough then 1 else n end;
  again := short and (rotating or evaluated or front.enough);
  if short and (round > 3 or not again) or front.passed > 200 then
    again := _park_group_backlog(target, 1000) and short or again;
  end if;
  if again and round < 6 then
    return query
    select *
    from _claim_grouped(
      queue, worker, (n - taken)::integer, visibility_timeout, linked, together, round + 1);
  end if;
end
$$;
