-- _is_outbox_job: returns whether a job has the max_attempts and the header that enqueue_outbox
-- sets.
create or replace function _is_outbox_job(max_attempts integer, headers jsonb)
returns boolean
language sql
immutable
return (max_attempts = _outbox_attempts() and headers ? 'queue') is true;
