-- _side_rows_flag: returns the column `redrives` of a new job with these options, so that
-- _has_side_rows is true if the job needs it.
--
-- Notes:  Null and 0 both mean that a job was never redriven.
--         If this function or _has_side_options were immutable, a custom plan of the insert would
--         run it as a statement instead of inlining it.
create or replace function _side_rows_flag(options jsonb)
returns integer
language sql
stable
return case when _has_side_options(options) then 0 end;
