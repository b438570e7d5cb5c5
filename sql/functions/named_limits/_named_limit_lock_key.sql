-- _named_limit_lock_key: returns the key of the advisory lock that serializes the claims under a
-- named limit.
create or replace function _named_limit_lock_key(name text)
returns bigint
language sql
stable
return hashtextextended(name collate "C", 'limit_usage'::regclass::bigint);
