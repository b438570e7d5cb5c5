-- _wal_timeline: how often this server has taken over from another, or was recovered to a point in
-- time. What it had not received by then, or came after that point, it may number anew.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The server counts its timelines from 1, and names its WAL files by them. 0 also where it
--         does not tell (Aurora).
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

comment on function _wal_timeline is
  'How often this server took over from another, or was recovered. Private.';
