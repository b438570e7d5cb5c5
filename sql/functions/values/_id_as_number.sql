-- _id_as_number: converts a job id that is a JSON string of digits to a JSON number, and returns
-- any other JSON value unchanged.
--
-- Notes:  The drivers of JavaScript return a bigint as a string. The caller checks the range.
create or replace function _id_as_number(value jsonb)
returns jsonb
language sql
immutable
return case when value #>> '{}' ~ '^0*[0-9]{1,19}$' then (value #>> '{}')::numeric::text::jsonb
  else value end;
