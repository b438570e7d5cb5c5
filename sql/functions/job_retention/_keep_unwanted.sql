-- _keep_unwanted: returns how long a queue whose keep_dead is forever keeps a job that is not meant
-- to run again, such as an expired one.
create or replace function _keep_unwanted()
returns interval
language sql
immutable
return interval '336 hours';
