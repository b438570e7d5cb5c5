-- _without_key: removes a key from a filter that has not been checked, and so may be no object.
create or replace function _without_key(filter jsonb, key text)
returns jsonb
language sql
immutable
return case jsonb_typeof(filter) when 'object' then filter - key else filter end;
