-- _unpark_batch: the number of a job's dependents that one row of passed_over covers.
create or replace function _unpark_batch()
returns integer
language sql
immutable
return 1000;
