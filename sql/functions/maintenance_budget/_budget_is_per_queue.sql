-- _budget_is_per_queue: returns whether sweep(n) gives each queue its own n rows.
--
-- Notes:  It does so from the default n up, so that a scheduler that calls sweep once a minute
--         keeps up with many queues.
create or replace function _budget_is_per_queue(n integer)
returns boolean
language sql
immutable
return n >= 1000;
