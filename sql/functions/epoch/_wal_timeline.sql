-- _wal_timeline: returns the server's WAL timeline, counted from 0.
--
-- Notes:  The timeline rises with each promotion or point-in-time recovery, after which the server
--         can reissue ids and tokens from lost commits. Returns 0 if the server does not expose WAL
--         file names (Aurora).
create or replace function _wal_timeline()
returns bigint
language plpgsql
volatile
set search_path from current
as $$
begin
  return ('x' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8))::bit(32)::bigint
    - 1::bigint;
exception
  when feature_not_supported or object_not_in_prerequisite_state or insufficient_privilege then
    return 0::bigint;
end
$$;
