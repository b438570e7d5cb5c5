-- _defer_link_flag: schedules _flag_linked for a job at commit. It returns false if that is already
-- scheduled.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _defer_link_flag(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  before constant bigint[] :=
    string_to_array(current_setting(_setting_name('links'), true), ',')::bigint[];
begin
  if job_id = any (before) then
    return false;
  end if;
  perform set_config(_setting_name('links'), array_to_string(before || job_id, ','), true);
  return true;
end
$$;
