-- _place_timeout: returns how long a place in a line lasts after its job can fit.
--
-- Notes:  A consumer needs some time to claim the job. But if the queue has no free consumer, the
--         room that the other queues leave for it is wasted.
create or replace function _place_timeout()
returns interval
language sql
immutable
return interval '1 second';
