-- _expire_in_batches: dead-letters expired jobs of any queue in batches of n, and returns their
-- number. It runs at least one batch.
--
-- Locks:  as _expire_oldest_jobs.
create or replace function _expire_in_batches(n integer, max_batches integer)
returns bigint
language plpgsql
volatile
set search_path from current
as $$
declare
  expired bigint;
  renewed bigint := 0::bigint;
begin
  expired := _expire_oldest_jobs(n);
  for batch in 2..max_batches loop
    -- A batch that leaves some of its budget has found all expired jobs that are not locked.
    exit when (_budget_left('expiry')).n > 0;
    exit when renewed >= _renewable_rows(n);
    renewed := renewed + _renew_budget('expiry');
    -- A renewal adds no bytes, so the budget can still be spent.
    exit when (_budget_left('expiry')).n = 0;
    expired := expired + _expire_oldest_jobs(n);
  end loop;
  return expired;
end
$$;
