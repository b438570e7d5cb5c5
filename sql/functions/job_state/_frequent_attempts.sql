-- _frequent_attempts: returns the max_attempts of a frequent schedule's job, if its queue has more.
create or replace function _frequent_attempts()
returns integer
language sql
immutable
return 5;
