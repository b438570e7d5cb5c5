-- _expiry_cursor: returns this session's state for _expire_jobs, as Unix time. Element 1 is where
-- the next scan starts, and element 2 is when the next full scan is due.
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
