-- _turn_parked_group: returns job.turn for a job that is parked until its group has a free slot.
create or replace function _turn_parked_group()
returns integer
language sql
immutable
return 3;
