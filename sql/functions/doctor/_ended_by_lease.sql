-- _ended_by_lease: returns 'expiry' or 'max_run_time' if an attempt with this error ended with its
-- lease, and otherwise null.
--
-- Notes:  A dead job keeps no other record of this. _expiry_errors and _fatal_crash_error write
--         these errors.
create or replace function _ended_by_lease(error text)
returns text
language sql
immutable
return case
  when error = _expiry_error() or starts_with(error, 'max_crashes reached: ') then 'expiry'
  when starts_with(error, 'max_run_time of ') then 'max_run_time'
end;
