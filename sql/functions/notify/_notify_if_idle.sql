-- _notify_if_idle: tells the idle consumers of a queue that a job can start.
--
-- Locks:  as _notify_of_jobs.
create or replace function _notify_if_idle(queue_id bigint)
returns void
language sql
volatile
return _notify_of_jobs(queue_id, can_start => true);
