-- _payload_bytes: returns the approximate size of a job's payload and headers, before compression.
create or replace function _payload_bytes(payload jsonb, headers jsonb)
returns integer
language sql
stable
return _json_bytes(payload) + coalesce(_json_bytes(headers), 0);
