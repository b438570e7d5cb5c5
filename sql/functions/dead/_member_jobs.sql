-- _member_jobs: returns the ids under which these dead jobs and dead letters have their links.
create or replace function _member_jobs(ids bigint[])
returns bigint[]
language plpgsql
stable
set search_path from current
as $$
begin
  return array(select coalesce(_job_of_letter(u.id), u.id) from unnest(ids) u (id));
end
$$;
