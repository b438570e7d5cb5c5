-- _warn_of_suspended_jobs: warns of the restored jobs that do not run by themselves, and returns
-- whether there are any.
--
-- Locks:  as _check_restored_job.
-- Raises: the warning 01JQ1.
create or replace function _warn_of_suspended_jobs(ids bigint[])
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  reasons constant text[] :=
    array_remove(array(select _check_restored_job(u.id) from unnest(ids) u (id)), null);
begin
  if reasons <> '{}' then
    raise warning 'a restored job is suspended'
      using errcode = '01JQ1',
        detail = array_to_string(reasons[1:10], '; '),
        hint = 'Restore or redrive the jobs that it needs, or resume it to run without them.';
  end if;
  return reasons <> '{}';
end
$$;
