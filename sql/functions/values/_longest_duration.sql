-- _longest_duration: returns the longest valid duration. As keep_dead it means forever, because
-- intervals are finite before PostgreSQL 17.
create or replace function _longest_duration()
returns interval
language sql
immutable
return interval '9007199254740 ms';
