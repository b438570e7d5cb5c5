-- _defer_link_flag: keeps in mind that this transaction is to mark a job when it commits
-- (_link_committed). Answers whether it was not to do so before.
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

comment on function _defer_link_flag is 'Has a job marked at the commit. Private.';
