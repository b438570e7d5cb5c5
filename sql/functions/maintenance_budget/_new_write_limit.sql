-- _new_write_limit: returns the value of _job_writes at which a call that begins to claim now must
-- stop parking, unparking, evaluating or cancelling the jobs in its way.
--
-- Notes:  A claim passes this value to each of those steps as `write_limit`, in all rounds and
--         queues, so their limits do not multiply. A step that reaches it has called
--         _record_progress, and so the consumer claims again.
--         The size keeps a call under about 0.1 s, because a worker's other queues wait meanwhile.
create or replace function _new_write_limit()
returns bigint
language sql
volatile
return _job_writes() + 2000;
