-- _cron_value: the number that a word of a cron expression stands for: itself, or a name's place.
--
-- Locks:  none.
-- Raises: nothing; null for a name that is none.
create or replace function _cron_value(word text, names text[])
returns integer
language sql
immutable
return case when word ~ '^[0-9]' then word::integer else array_position(names, word) - 1 end;

comment on function _cron_value is
  'Number of a word: itself, or the place of a name from 0 on; null if there is none. Private.';
