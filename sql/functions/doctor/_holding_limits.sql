-- _holding_limits: returns the limits and pauses that hold back a queue's jobs, the widest first.
-- `is_cause` is false for a group whose limit does not explain the queue's oldest ready job.
--
-- Notes:  A limit that sets the pace has room for a moment before each claim, so _explain_limits
--         would miss it in some calls. A rate therefore counts if four fifths of it were used
--         within the last second, or the last five while a worker has a free slot.
--         It examines the groups of each lane's first 250 due jobs and of 250 postponed jobs.
create or replace function _holding_limits(target queue, clock timestamptz)
returns table (reason text, detail text, remedy text, is_cause boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  has_free_worker boolean;
  lately timestamptz;
  share constant numeric := 0.8;
  state throttle;
begin
  if _is_paused(target.id, target.paused) then
    return query select 'paused', 'the queue is paused',
      'If the reason for that has ended, call resume_queue.', true;
  end if;
  if coalesce(target.max_running, target.rate_limit) is null
    and not exists (select from _queue_limits(target.id))
    and not (select * from _has_group_limits(target.id))
  then
    return;
  end if;
  has_free_worker := exists (
    select from workers w
    where w.state = 'live' and w.running < w.concurrency and _serves_queue(w.queues, target.name));
  lately := clock - case when has_free_worker then interval '5 seconds' else '1 second' end;

  return query
  select v.reason, format('limit "%s" of %s per %s %s', n.name, l.amount, l.per, v.state)
    collate "default", v.remedy, true
  from _queue_limits(target.id) u (names)
  cross join unnest(u.names) n (name)
  cross join lateral _limit_state(n.name, lately) l
  cross join lateral (
    select 'limit paused', 'is paused',
      'If the reason for that has ended, resume it with pause_limit.'
    where l.paused_until > clock
    union all
    select 'named limit', 'is reached', 'Raise the limit with set_limit, or enqueue fewer jobs.'
    -- An expensive job can wait in line while much of the limit is unused.
    where l.used >= share * l.amount or (
      select l.used + sum(p.cost) > l.amount and bool_or(p.queue_id = target.id)
      from unnest(l.line) p)
    limit 1
  ) v (reason, state, remedy)
  order by v.reason, n.name;

  if coalesce(target.max_running, target.rate_limit) is not null then
    select * into state from throttle t where t.queue_id = target.id order by t.seq desc limit 1;
    return query
    select 'rate limit',
      format('the rate_limit of %s per %s is reached', target.rate_limit, target.rate_interval),
      'Raise the limit with alter_queue, or enqueue fewer jobs.', true
    from _last_excess_start(
      state.counted_until, state.counted, ceil(share * target.rate_limit)::bigint - 1) e (until)
    where e.until + coalesce(target.rate_interval - state.counted_for, '0') > lately
    union all
    select 'max running', format('the max_running of %s is reached', target.max_running),
      'Raise the limit with alter_queue, or enqueue fewer jobs.', true
    where exists (select from _explain_limits(target, clock) e where e.reason = 'max running')
      -- The last claim reached the limit, and a consumer is about to replace the job that ended.
      or cardinality(state.job_ids) >= target.max_running and (has_free_worker or exists (
        select from mark m
        where m.lane_id between _first_lane(target.id) and _last_lane(target.id)
          and m.busy and m.made_at > lately));
  end if;

  if (select * from _has_group_limits(target.id)) then
    return query
    with waiting as (
      select j.key, min(j.since) as since
      from (
        select d.group_key, d.run_at
        from _queue_lanes(target.id, clock) l
        cross join _first_jobs(l.id, l.tail, clock, _lane_sample_size()) d
        where d.lease_until is null
        union all
        select p.group_key, null
        from (
          select * from postponed_job x where x.queue_id = target.id
          order by x.group_key, x.run_at, x.job_id
          limit _lane_sample_size()
        ) p
        -- The row of a postponed job can outlast the job.
        where exists (
          select from job x
          where x.id = p.job_id and x.run_at = p.run_at and x.lease_until is null offset 0)
      ) j (key, since)
      group by j.key
    ), judged as (
      select w.key, w.since, l.rate_limit, l.rate_interval, l.paused_until > clock as paused,
        w.key is not null and l.paused_until is null
          and l.allowance <= (1 - share) * l.rate_limit as reached,
        -- The jobs of a group that is held at this moment are not ready.
        row_number() over (order by n.held_until is not null and w.key is not null, w.since) = 1
          as is_oldest
      from waiting w
      cross join lateral _group_limits(target, w.key, lately) l
      cross join lateral _group_limits(target, w.key, clock) n
    )
    select case when g.paused then 'group paused' else 'group rate limit' end,
      concat(
        case when g.paused then format('group "%s" is paused', left(g.key, 200))
          else format('the rate of %s per %s of group "%s" is reached',
            g.rate_limit, g.rate_interval, left(g.key, 200)) end,
        ' (' || nullif(count(*) over (partition by g.paused is true), 1) || ' or more groups)'
      ) collate "default",
      case when g.paused then 'If the reason for that has ended, call resume_group.'
        else 'Raise the group''s rate with set_group_limits, or enqueue fewer jobs for it.' end,
      g.is_oldest
    from judged g
    where g.paused or g.reached
    order by g.is_oldest desc, g.since, g.key
    limit 1;
  end if;
end
$$;
