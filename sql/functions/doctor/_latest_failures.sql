-- _latest_failures: returns the last n entries of a job's error history, without the attempts that
-- were killed after announce_stop.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _latest_failures(id bigint, n integer)
returns table (number bigint, failed_at timestamptz)
language sql
stable
as $$
  select e.number, e.failed_at from job_error e
  where e.job_id = id
    and not exists (
      select from stopped_attempt s where s.job_id = e.job_id and s.number = e.number offset 0)
  order by e.number desc
  limit n
$$;
