-- _ended_transactions: returns a number that grows by about one for each writing transaction that
-- ends on the server.
create or replace function _ended_transactions()
returns bigint
language sql
stable
return pg_snapshot_xmax(pg_current_snapshot())::text::bigint;
