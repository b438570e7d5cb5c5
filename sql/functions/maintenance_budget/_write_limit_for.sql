-- _write_limit_for: returns write_limit, raised if necessary so that a claim can evaluate and lease
-- n jobs, and pass a few others.
--
-- Notes:  An earlier step, or the backlog of another queue of the call, may have reached the limit.
create or replace function _write_limit_for(n integer, write_limit bigint)
returns bigint
language sql
volatile
return greatest(write_limit, _job_writes() + 2::bigint * n + 100);
