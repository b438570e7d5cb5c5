-- _defer_link_flag: schedules _flag_linked for a job at commit. It returns false if that is already
-- scheduled.
create or replace function _defer_link_flag(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  before constant bigint[] := _pending_link_flags();
begin
  if job_id = any (before) then
    return false;
  end if;
  perform _set_deferred_link_flags(before || job_id);
  return true;
end
$$;
