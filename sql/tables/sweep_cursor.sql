-- sweep_cursor: the id of the queue after which the next sweep starts, or 0 to start a new pass
-- over the queues. The value is negated if a task has reached its limit in the current pass.
-- Only _select_queues_to_sweep and _advance_sweep_cursor use this encoding.
--
-- It is a sequence so that concurrent sweeps never wait for each other.
create sequence sweep_cursor minvalue -9223372036854775807 start 0;

comment on sequence sweep_cursor is 'Where the next sweep starts. Written by sweep.';
