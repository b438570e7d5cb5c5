-- _written_by_this_xact: returns whether xmin is the current top-level transaction. It is false for
-- a row written in a subtransaction.
create or replace function _written_by_this_xact(xmin xid)
returns boolean
language sql
stable
return xmin = pg_current_xact_id()::xid;
