-- _turn_holds_slot: returns job.turn for a job that holds a slot of its group.
create or replace function _turn_holds_slot()
returns integer
language sql
immutable
return 1;
