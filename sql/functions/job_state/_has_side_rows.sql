-- _has_side_rows: returns whether a job may have options in side tables.
--
-- Notes:  False proves that the job has no such option, so that a plain job needs no lookup. True
--         proves nothing: a redriven job has the flag too. An insert sets it with
--         _side_rows_flag.
--         The planner reduces the row argument to one column.
create or replace function _has_side_rows(j job)
returns boolean
language sql
immutable
return j.redrives is not null;
