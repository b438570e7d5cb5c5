-- _scan_substates: returns the jobs of these queues that have a substate, at a bounded cost.
--
-- Notes:  No index has the substate, because claims would have to update it. The scan reads the
--         first `bound` due jobs and the first `bound` scheduled jobs of each lane. A queue that
--         reaches this limit has one more row, with a null job_id. Two samples then find more jobs:
--         the last due jobs of the lane, where retries join a backlog, and `bound` error histories
--         (with `waits`, as many jobs with steps). The histories belong to any queue. They cannot
--         make a count exact, because a job can have used attempts without having a history.
create or replace function _scan_substates(queue_ids bigint[], bound integer, waits boolean)
returns table (queue_id bigint, job_id bigint, substate text)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  ids bigint[];
  long_queues bigint[];
begin
  with scanned as (
    select q.id as queue_id, x.total, x.ids || last.ids as ids
    from unnest(queue_ids) q (id)
    cross join _queue_lanes(q.id, clock) l
    cross join lateral (
      values (l.tail, clock), (clock + interval '1 microsecond', '294276-01-01Z')
    ) r (earliest, latest)
    cross join lateral (
      select count(*) as total, array_agg(j.id) filter (where _may_have_substate(j, clock)) as ids
      from _first_jobs(l.id, r.earliest, r.latest, bound) j
    ) x
    cross join lateral (
      select array_agg(s.id) filter (where s.candidate) as ids
      from (
        select j.id, _may_have_substate(j, clock) as candidate
        from job j
        where j.lane_id = l.id and j.lane_id > 0 and j.run_at between r.earliest and r.latest
          and x.total = bound and r.earliest <= clock
        order by j.run_at desc, j.id desc
        limit least(bound, 100)
      ) s
    ) last
  )
  select array(select unnest(s.ids) from scanned s),
    array(select distinct s.queue_id from scanned s where s.total = bound)
  into ids, long_queues;

  if long_queues <> '{}' then
    ids := ids || array(
      select e.job_id from job_error e where e.sweep_at is not null
      order by e.sweep_at limit bound);
    if waits then
      ids := ids || array(
        select s.job_id from job_step s where s.sweep_at is not null
        order by s.sweep_at limit bound);
    end if;
    return query select q.id, null::bigint, null from unnest(long_queues) q (id);
  end if;

  return query
  select x.*
  from (
    select _queue_of(j.lane_id), j.id,
      -- This is the common case of _substate, whose call costs several times more.
      case when j.attempt > 0 and j.lease_until is null
        and not exists (select from job_step s where s.job_id = j.id and s.depth = 0 offset 0)
      then 'retrying' else _substate(j.id, clock) end as substate
    from job j
    where j.id = any (ids) and _may_have_substate(j, clock)
      and _queue_of(j.lane_id) = any (queue_ids)
    offset 0
  ) x
  where x.substate is not null;
end
$$;
