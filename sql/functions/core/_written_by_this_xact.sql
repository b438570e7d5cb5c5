-- _written_by_this_xact: whether this transaction has written a row, by its xmin; not if a savepoint stood between.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _written_by_this_xact(xmin xid)
returns boolean
language sql
stable
return xmin = pg_current_xact_id()::xid;

comment on function _written_by_this_xact is 'Whether this transaction has written a row. Private.';
