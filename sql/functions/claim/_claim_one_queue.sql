-- _claim_one_queue: calls _run_claim. With `missing_ok`, it returns no rows if the queue does
-- not exist, as when it was dropped after it matched a pattern.
--
-- Locks:  as _run_claim.
-- Raises: as _run_claim.
create or replace function _claim_one_queue(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  write_limit bigint,
  missing_ok boolean
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
begin
  -- An exception block starts a subtransaction, which a named queue does not need.
  if not missing_ok then
    return query select * from _run_claim(
      queue, worker, n, visibility_timeout, max_bytes, together, write_limit);
    return;
  end if;
  begin
    -- test point: claim matched queue
    return query select * from _run_claim(
      queue, worker, n, visibility_timeout, max_bytes, together, write_limit);
  exception when sqlstate 'JQ001' then
    -- _run_claim raises the error before it returns any row.
    return;
  end;
end
$$;
