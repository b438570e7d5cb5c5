-- _is_valid_content: returns whether _check_job would accept a payload and headers.
create or replace function _is_valid_content(payload jsonb, headers jsonb, max_payload integer)
returns boolean
language sql
immutable
return _fits(payload, max_payload) is true
  and (jsonb_typeof(headers) = 'object' and _fits(headers, max_payload)) is not false;
