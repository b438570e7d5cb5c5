-- _json_field: returns an object with one field, or an empty object if the value is SQL null.
create or replace function _json_field(name text, value jsonb)
returns jsonb
language sql
stable
return case when value is null then '{}' else jsonb_build_object(name, value) end;
