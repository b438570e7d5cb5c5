-- _sweep_run_limits: checks up to n rows of run_limit, deletes those whose attempt has ended or
-- whose job is no longer stored, and returns whether more may be due.
--
-- Locks:  the rows of run_limit (SKIP LOCKED); as _record_start.
-- Notes:  If the deadline shortened the last lease of a job with history, the start is recorded.
create or replace function _sweep_run_limits(n integer)
returns boolean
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
  due constant tid[] := array(
    select r.ctid from run_limit r
    where r.sweep_at <= clock
    order by r.sweep_at
    limit n
    for update skip locked);
  ended record;
begin
  if cardinality(due) = 0 then
    return false;
  end if;
  for ended in
    delete from run_limit r
    where r.ctid = any (due)
      and not exists (
        select from _stored_job(r.job_id, clock) j
        where (r.token = 0 and j.state <> 'acked') or (r.token = j.token and j.state = 'live')
        offset 0)
    returning r.job_id, r.token, r.deadline - r.max_run_time as started_at, exists (
      select from done_job d
      where d.id = r.job_id and d.keep_until > clock
        and (d.restore_data ->> 'lease_end')::timestamptz = r.deadline
      offset 0) as shortened
  loop
    if ended.shortened then
      perform _record_start(ended.job_id, ended.token, ended.started_at);
    end if;
  end loop;
  update run_limit r
  set sweep_at = (select * from _next_side_row_check(r.job_id, null, clock))
  where r.ctid = any (due);
  return cardinality(due) = n;
end
$$;
