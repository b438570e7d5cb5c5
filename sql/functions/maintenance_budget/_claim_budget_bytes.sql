-- _claim_budget_bytes: the bytes of jobs that each maintenance task may handle in a claim.
create or replace function _claim_budget_bytes()
returns bigint
language sql
immutable
return 2::bigint * 1024 * 1024;
