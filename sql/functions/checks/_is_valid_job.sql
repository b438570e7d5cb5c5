-- _is_valid_job: returns whether _check_job would accept these arguments.
--
-- Locks:  none.
-- Raises: nothing.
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
return coalesce(_fits(payload, max_payload), false)
  and (headers is null or _is_valid_headers(headers, max_payload))
  and (priority is null or _is_valid_priority(priority))
  and (delay is null or _is_valid_duration(delay))
  and (run_at is null or _is_valid_run_at(run_at, clock));
