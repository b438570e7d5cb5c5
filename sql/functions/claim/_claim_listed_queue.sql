-- _claim_listed_queue: calls _claim_jobs. With `missing_ok`, it returns no rows if the queue does
-- not exist, as when it was dropped after it matched a pattern.
--
-- Locks:  as _claim_jobs.
-- Raises: as _claim_jobs.
create or replace function _claim_listed_queue(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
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
    return query
    select * from _claim_jobs(queue, worker, n, visibility_timeout, max_bytes, together);
    return;
  end if;
  begin
    -- test point: claim matched queue
    return query
    select * from _claim_jobs(queue, worker, n, visibility_timeout, max_bytes, together);
  exception when sqlstate 'JQ001' then
    -- _claim_jobs raises the error before it returns any row.
    return;
  end;
end
$$;
