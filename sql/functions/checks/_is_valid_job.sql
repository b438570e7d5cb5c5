-- _is_valid_job: returns whether _check_job would accept these arguments.
--
-- Notes:  Inlined, so that a batch is validated without a function call for each item.
create or replace function _is_valid_job(
  payload jsonb,
  headers jsonb,
  priority integer,
  delay interval,
  run_at timestamptz,
  max_payload integer,
  clock timestamptz
)
returns boolean
language sql
stable
return _is_valid_content(payload, headers, max_payload)
  and _is_valid_position(priority, delay, run_at, clock);
