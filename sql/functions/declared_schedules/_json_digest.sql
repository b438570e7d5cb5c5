-- _json_digest: returns a hash of a JSON value.
create or replace function _json_digest(value jsonb)
returns bytea
language sql
stable
return sha256(convert_to(value::text, getdatabaseencoding()));
