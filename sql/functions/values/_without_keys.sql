-- _without_keys: removes keys from a JSON object, and returns any other JSON value unchanged.
create or replace function _without_keys(value jsonb, keys text[])
returns jsonb
language sql
immutable
return case when jsonb_typeof(value) = 'object' then value - keys else value end;
