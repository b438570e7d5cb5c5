-- _max_follow_up_bytes: returns the limit on the JSON text of the option on_failure.
create or replace function _max_follow_up_bytes()
returns integer
language sql
immutable
return 8192;
