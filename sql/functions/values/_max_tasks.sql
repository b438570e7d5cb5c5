-- _max_tasks: returns how many task names of a queue have figures of their own.
create or replace function _max_tasks()
returns integer
language sql
immutable
return 200;
