-- _claim_budget_rows: the rows that each maintenance task may handle in a claim.
create or replace function _claim_budget_rows()
returns integer
language sql
immutable
return 1000;
