-- _is_valid_headers: returns whether headers are a JSON object of at most max_bytes bytes.
create or replace function _is_valid_headers(headers jsonb, max_bytes integer)
returns boolean
language sql
immutable
return jsonb_typeof(headers) = 'object' and _fits(headers, max_bytes);
