-- _pending_link_flags: the jobs that this transaction has linked to new ones, and will mark when it commits.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A setting that is local to the transaction: a rolled-back savepoint undoes it too.
--         A transaction that began under release 0001 may have ids in that release's setting.
create or replace function _pending_link_flags()
returns bigint[]
language sql
stable
return string_to_array(nullif(current_setting(_setting_name('links'), true), ''), ',')::bigint[]
  || string_to_array(nullif(current_setting('pgq_sql.links', true), ''), ',')::bigint[];

comment on function _pending_link_flags is 'Jobs that this transaction is to mark at its commit. Private.';
