-- _filter_direction: returns -1 if a filter of find_jobs asks for descending ids, and otherwise 1.
create or replace function _filter_direction(filter jsonb)
returns integer
language sql
immutable
return case filter ->> 'order' when 'descending' then -1 else 1 end;
