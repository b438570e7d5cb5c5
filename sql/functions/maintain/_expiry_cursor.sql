-- _expiry_cursor: what this session remembers of its last look for expired jobs (_expire_jobs), in
-- seconds since 1970. 1: there are none from before, but for late ones; 2: when to look for those.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _expiry_cursor(which integer)
returns double precision
language sql
stable
return (nullif(
  current_setting(concat('pgq_sql.expired_', 'queue'::regclass::oid), true), ''
)::double precision[])[which];

comment on function _expiry_cursor is
  'Until when this session has buried expired jobs, in seconds since 1970. Private.';
