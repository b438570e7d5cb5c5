-- _cron_value: converts a number or name in a cron field to its value, or null if unknown.
create or replace function _cron_value(word text, names text[])
returns integer
language sql
immutable
return case when word ~ '^[0-9]' then word::integer else array_position(names, word) - 1 end;
