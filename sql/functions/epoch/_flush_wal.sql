-- _flush_wal: flushes the WAL to disk without a commit.
--
-- Raises: what an event trigger raises for CREATE SEQUENCE.
-- Notes:  Before version 17, PostgreSQL has no function for this. It does write the initial state
--         of a new unlogged sequence to disk at once, and must flush the WAL first.
create or replace function _flush_wal()
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  create unlogged sequence wal_flush;
  raise exception 'the sequence is no longer needed' using errcode = 'JQ004';
exception when sqlstate 'JQ004' then
  return;
end
$$;
