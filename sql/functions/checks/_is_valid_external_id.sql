-- _is_valid_external_id: returns whether a JSON value is a string of 1 to 1000 bytes.
create or replace function _is_valid_external_id(value jsonb)
returns boolean
language sql
immutable
return jsonb_typeof(value) = 'string' and _is_valid_key(value #>> '{}');
