-- _writes_until: returns how many more jobs the transaction may write until it reaches write_limit.
create or replace function _writes_until(write_limit bigint)
returns bigint
language sql
volatile
return greatest(0, write_limit - _job_writes());
