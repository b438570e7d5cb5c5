-- _outbox_attempts: returns the max_attempts of an outbox job, which in effect has no limit.
--
-- Notes:  _is_outbox_job recognizes stored jobs by this value, so it must not change.
create or replace function _outbox_attempts()
returns integer
language sql
immutable
return _max_integer();
