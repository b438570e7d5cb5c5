-- _turn_queued: returns job.turn for a job that is at its original position, or is suspended.
create or replace function _turn_queued()
returns integer
language sql
immutable
return 0;
