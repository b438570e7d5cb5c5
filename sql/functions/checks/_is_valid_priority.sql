-- _is_valid_priority: returns whether a priority is in range.
create or replace function _is_valid_priority(priority integer)
returns boolean
language sql
immutable
return priority between -32768 and 32767;
