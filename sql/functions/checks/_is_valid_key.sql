-- _is_valid_key: returns whether a dedup key or group key has 1 to 1000 bytes.
create or replace function _is_valid_key(key text)
returns boolean
language sql
immutable
return octet_length(key) between 1 and 1000;
