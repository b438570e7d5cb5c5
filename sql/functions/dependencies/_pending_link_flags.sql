-- _pending_link_flags: returns the jobs that this transaction will flag at commit, or null.
--
-- Notes:  The setting is transaction-local, so a rollback to a savepoint also undoes it.
create or replace function _pending_link_flags()
returns bigint[]
language sql
stable
return string_to_array(nullif(current_setting(_setting_name('links'), true), ''), ',')::bigint[];
