-- _unclaim: releases jobs that have not started, and puts them near the front of their lanes. It
-- returns the outcomes in input order.
--
-- Locks:  as release_many; then the first ready job of each lane (SKIP LOCKED).
-- Raises: as release_many.
-- Notes:  A head has usually passed the jobs, and never moves back. But no head passes a job that
--         appears ready, and the lock keeps the first one ready for all other sessions until the
--         commit. A position just after that job is therefore safe, also from a head that another
--         session has not committed yet.
--         Only run_at can move a job, so it also follows the jobs with the same run_at as that one.
create or replace function _unclaim(job_ids bigint[], tokens bigint[])
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  claimed record;
  outcomes text[];
  lane record;
  front timestamptz;
begin
  select array_agg(j.id order by j.id) as ids, array_agg(j.run_at order by j.id) as run_ats
  into claimed
  from job j where j.id = any (job_ids);
  outcomes := array(select r.outcome from release_many(job_ids, tokens) r);

  -- These leases have reached no handler, so they must not interrupt a series of crashes.
  perform _carry_crash_count(u.id, u.token)
  from unnest(job_ids, tokens, outcomes) u (id, token, outcome) where u.outcome = 'released';

  for lane in
    select j.lane_id as id, array_agg(j.id) as job_ids
    from job j
    where j.id = any (array(
      select u.id from unnest(job_ids, outcomes) u (id, outcome) where u.outcome = 'released'))
    group by j.lane_id
  loop
    select first_ready.run_at + interval '1 microsecond' into front
    from (select) one
    left join _watermark(lane.id) m on m.head <= clock
    cross join lateral (
      select r.run_at from job r
      where r.lane_id = lane.id
        and r.lane_id > 0
        and (r.run_at, r.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and r.run_at < clock
        and r.lease_until is null
        -- A head passes expired jobs, so this one must outlast the transaction. If it does not, a
        -- sweep moves the returned jobs to the end of the lane.
        and (r.expires_at is null or r.expires_at > clock + interval '1 second')
      order by r.run_at, r.id
      limit 1
      -- test point: unclaim lock
      for update skip locked
    ) first_ready;
    -- Without a backlog, the end of the lane is its front.
    continue when not found;
    update job j
    set run_at = greatest(front, claimed.run_ats[width_bucket(j.id, claimed.ids)])
    where j.id = any (lane.job_ids);
  end loop;
  return outcomes;
end
$$;
