-- _has_side_rows: returns whether a job may have options or state in side tables.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The planner reduces the row argument to one column.
create or replace function _has_side_rows(j job)
returns boolean
language sql
immutable
return j.redrives is not null;
