-- _policy_frees_key_on_claim: returns whether a queue policy frees a key when its job is claimed.
create or replace function _policy_frees_key_on_claim(policy text)
returns boolean
language sql
immutable
return policy in ('short', 'stately');
