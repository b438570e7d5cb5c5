-- _policy_serializes: returns whether a queue policy runs one job per key at a time.
create or replace function _policy_serializes(policy text)
returns boolean
language sql
immutable
return policy in ('singleton', 'stately', 'exclusive');
