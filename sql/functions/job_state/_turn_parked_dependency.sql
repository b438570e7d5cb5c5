-- _turn_parked_dependency: returns job.turn for a job that is parked until another job ends.
create or replace function _turn_parked_dependency()
returns integer
language sql
immutable
return 4;
