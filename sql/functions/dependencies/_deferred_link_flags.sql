-- _deferred_link_flags: returns the jobs that _defer_link_flag has recorded, or null.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _deferred_link_flags()
returns bigint[]
language sql
stable
return string_to_array(nullif(current_setting(_setting_name('links'), true), ''), ',')::bigint[];
