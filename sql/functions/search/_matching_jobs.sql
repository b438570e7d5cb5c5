-- _matching_jobs: returns the jobs after an id that match a filter, in no particular order. The
-- result includes the first n by id, and can include others. A null n returns all.
create or replace function _matching_jobs(filter jsonb, after bigint, n integer)
returns table (job_id bigint, job_state text)
language plpgsql
stable
set search_path from current
as $$
begin
  return query select * from _search_jobs(filter, after, n);
end
$$;
