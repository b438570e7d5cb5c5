-- _has_failed: returns whether a job without a lease has failed since it got its payload.
--
-- Notes:  The retry of a step refunds its attempt, and so leaves only an error. A job can also be
--         enqueued with attempts or an error, but it has then not started.
create or replace function _has_failed(j job)
returns boolean
language sql
immutable
return _has_started(j.token) and (j.attempt > 0 or j.last_error is not null);
