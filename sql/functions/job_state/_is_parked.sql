-- _is_parked: returns whether job.turn is one of the two parked states, or null if it is null.
create or replace function _is_parked(turn smallint)
returns boolean
language sql
immutable
return turn >= _turn_parked_group();
