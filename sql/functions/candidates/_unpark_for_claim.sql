-- _unpark_for_claim: unparks a batch of a queue's deferred dependents, and returns whether it found
-- any.
--
-- Locks:  as _unpark_deferred_dependents.
-- Raises: nothing.
-- Notes:  Maintenance does this only once a second, and a consumer may stop at its first empty
--         claim. The work counts toward the budget of the claim's maintenance, and like that it is
--         skipped above READ COMMITTED.
create or replace function _unpark_for_claim(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform from passed_over p
  where p.queue_id = _unpark_for_claim.queue_id and p.job_id is not null limit 1;
  if not found or current_setting('transaction_isolation') <> 'read committed' then
    return false;
  end if;
  perform _open_claim_budget();
  return _unpark_deferred_dependents(queue_id, _unpark_batch()) > 0;
end
$$;
