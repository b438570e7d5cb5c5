-- _failure_threshold: returns the number of attempts from which doctor reports that a job keeps
-- failing.
create or replace function _failure_threshold()
returns integer
language sql
immutable
return 3;
