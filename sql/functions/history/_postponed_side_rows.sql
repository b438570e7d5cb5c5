-- _postponed_side_rows: returns the side rows of these jobs whose next check a sweep may have put
-- off until the job's history expires, or for as long as the job is dead.
--
-- Notes:  A row that is due counts too, because a concurrent sweep may be postponing it.
--         IS TRUE keeps a condition from using the partial index on sweep_at.
create or replace function _postponed_side_rows(ids bigint[])
returns table (side_table regclass, address tid, job_id bigint)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select s.tableoid::regclass, s.ctid, s.job_id from attempt_start s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from job_error s where s.job_id = any (ids) and s.number = 1
  union all
  select s.tableoid, s.ctid, s.job_id from job_step s
  where s.job_id = any (ids) and (s.sweep_at is not null) is true
  union all
  select s.tableoid, s.ctid, s.job_id from step_failure s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from retry_state s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from run_limit s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from job_retention s where s.job_id = any (ids)
  union all
  select s.tableoid, s.ctid, s.job_id from failure_hook s where s.job_id = any (ids)
  union all
  select f.tableoid, f.ctid, f.id
  from (
    select s.tableoid, s.ctid, s.job_id as id, s.died_at from follow_up s where s.job_id = any (ids)
    union all
    select s.tableoid, s.ctid, s.letter_id, s.died_at from follow_up s where s.letter_id = any (ids)
    offset 0
  ) f
  -- Its first check is a day after the death, and until then doctor needs the row.
  where f.died_at <= _now() - interval '24 hours'
  union all
  select s.tableoid, s.ctid, x.job_id
  from job_external_id x
  cross join lateral (
    select f.tableoid, f.ctid from job_external_id f
    where f.external_id = x.external_id and f.queue_id = x.queue_id and f.number = 1
    offset 0
  ) s
  where x.job_id = any (ids);
end
$$;
