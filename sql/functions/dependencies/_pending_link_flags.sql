-- _pending_link_flags: returns the jobs that this transaction will flag at commit, or null.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The setting is transaction-local, so a rollback to a savepoint also undoes it. A
--         transaction that began under release 0001 may have ids in that release's setting.
create or replace function _pending_link_flags()
returns bigint[]
language sql
stable
return _deferred_link_flags()
  || string_to_array(nullif(current_setting('pgq_sql.links', true), ''), ',')::bigint[];
