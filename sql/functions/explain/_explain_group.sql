-- _explain_group: returns what keeps a job from a slot of its group: a dead job, the group's pause
-- or rate, and a live job.
--
-- Notes:  Follows the order of _next_in_groups and _next_in_tenants.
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
      select h.id, h.lease_until is not null as leased, h.started, h.lane_id, h.group_position
      from _holders_in_group(target.id, subject.group_key, tail) h
      where (limits.slots = 1 or h.run_at <= clock)
        and (h.lease_until is not null or h.run_at > clock or not h.unevaluated or not exists (
          select from job j, _explain_links(j.id, j.waits_for, j.on_dead) where j.id = h.id
          offset 0))
      union all
      -- The first jobs in each other state.
      select first.id, false, first.started and state.turn <> _turn_parked_group(),
        first.lane_id, first.group_position
      from (values (_turn_queued()), (_turn_unparked()), (_turn_parked_group())) state (turn)
      cross join lateral (
        select w.*
        from (
          select * from _waiting_in_group(target.id, subject.group_key, state.turn, tail, clock)
          -- The conditions below can skip up to 1,000 jobs, which bounds the cost of the call.
          limit limits.slots + 1000
        ) w
        -- A queued job that is suspended or not due takes no slot. An expired job takes one only if
        -- its death will block the group.
        where (state.turn <> _turn_queued() or w.run_at <= clock)
          and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
          and (not w.unevaluated or not exists (
            select from job j, _explain_links(j.id, j.waits_for, j.on_dead) where j.id = w.id
            offset 0))
        limit limits.slots
      ) first
      union
      -- A tenant's later jobs can be first by their priority.
      select p.id, false, false, p.lane_id, p.group_position
      from _first_parked(target.id, subject.group_key, limits.slots, clock) p
      where limits.slots > 1
      union
      select urgent.id, false, false, urgent.lane_id, urgent.group_position
      from (values (_turn_queued()), (_turn_unparked())) state (turn)
      cross join lateral (
        select w.*
        from (
          select * from _waiting_in_group(target.id, subject.group_key, state.turn, tail, clock)
          where limits.slots > 1
          limit 1000
        ) w
        where w.lane_id > subject.lane_id and w.run_at <= clock
          and (w.expires_at is null or w.expires_at > clock)
          and (not w.unevaluated or not exists (
            select from job j, _explain_links(j.id, j.waits_for, j.on_dead) where j.id = w.id
            offset 0))
        limit limits.slots
      ) urgent
      union
      select subject.id, false, false, subject.lane_id, _group_position(subject)
      where limits.slots > 1 and subject.run_at <= clock and subject.lease_until is null
    ) candidate
    group by candidate.id, candidate.leased, candidate.lane_id, candidate.group_position
    order by candidate.leased desc,
      case when limits.slots = 1 then bool_or(candidate.started)::integer else candidate.lane_id end
        desc,
      candidate.group_position, candidate.id
    limit limits.slots);

  -- 3. The job waits for its group if other jobs take all slots.
  if cardinality(ahead) = limits.slots and subject.id <> all (ahead) then
    return query select 'group',
      format('job %s is ahead in the group, and group_limit is %s', ahead[1], limits.slots),
      ahead[1], null::timestamptz;
  end if;
end
$$;
