-- _fits: returns whether the JSON text of a value has at most max_bytes bytes.
create or replace function _fits(value jsonb, max_bytes integer)
returns boolean
language sql
immutable
return octet_length(value::text) <= max_bytes;
