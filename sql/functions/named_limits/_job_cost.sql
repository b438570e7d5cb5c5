-- _job_cost: returns what a job with the header `cost` costs of a named limit.
--
-- Notes:  Only an enqueue checks the header, so a claim must accept any value.
create or replace function _job_cost(cost jsonb, name text)
returns bigint
language sql
immutable
return case when jsonb_typeof(cost -> name) = 'number' and cost -> name >= '0'
  then least(ceil((cost -> name)::numeric), _max_cost())::bigint
  else 1 end;
