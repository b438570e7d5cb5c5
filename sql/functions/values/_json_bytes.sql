-- _json_bytes: returns the approximate size of a stored JSON value, before compression.
--
-- Notes:  The empty path decompresses the value without writing it as text.
create or replace function _json_bytes(value jsonb)
returns integer
language sql
stable
return case when pg_column_compression(value) is null then pg_column_size(value)
  else pg_column_size(value #> '{}') end;
