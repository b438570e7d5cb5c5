-- _turn_unparked: returns job.turn for a job that is back in its lane with a new run_at.
create or replace function _turn_unparked()
returns integer
language sql
immutable
return 2;
