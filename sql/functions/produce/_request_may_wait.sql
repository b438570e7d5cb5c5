-- _request_may_wait: returns whether the job of a request is suspended or depends on other jobs.
create or replace function _request_may_wait(r job_request)
returns boolean
language sql
immutable
return (cardinality(r.depends_on) > 0 or r.options -> 'suspended' = 'true') is true;
