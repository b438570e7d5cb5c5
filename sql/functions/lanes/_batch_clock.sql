-- _batch_clock: returns the time from which the next job of a batch counts its run time. `clock` is
-- the time at which the producer has registered.
--
-- Notes:  The jobs of a large batch must not share one run_at. _unclaim could not put a job between
--         them. And a search in a group starts at the time of the queue's tail (_queue_tail), where
--         job_place has no id to break ties. Each claim would therefore pass all of the group's
--         finished jobs that a held snapshot can see.
create or replace function _batch_clock(clock timestamptz)
returns timestamptz
language sql
volatile
return greatest(clock, _now());
