-- _still_matching: returns those of the given jobs that match a filter, sorted by id.
--
-- Notes:  Lock the jobs in an earlier statement, so that the snapshot has their latest versions.
create or replace function _still_matching(filter jsonb, ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
as $$
begin
  return array(select s.job_id from _scan_jobs(filter, ids) s where s.matches order by 1);
end
$$;
