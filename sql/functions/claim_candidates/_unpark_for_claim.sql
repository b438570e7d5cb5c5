-- _unpark_for_claim: unparks a batch of a queue's deferred dependents, and returns whether it
-- made progress.
--
-- Locks:  as _unpark_deferred_dependents.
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
declare
  -- The second of Unix time in which this session found all deferred dependents locked.
  tried_setting text;
  this_second text;
  allowed integer;
begin
  perform from passed_over p
  where p.queue_id = _unpark_for_claim.queue_id and p.job_id is not null limit 1;
  if not found or current_setting('transaction_isolation') <> 'read committed' then
    return false;
  end if;
  tried_setting := _setting_name('unpark_tried') || '_' || queue_id::text;
  this_second := floor(date_part('epoch', _now()))::bigint::text;
  perform _open_claim_budget();
  allowed := (_budget_left('dependents')).n;
  if allowed = 0 or current_setting(tried_setting, true) = this_second then
    return false;
  end if;
  if _unpark_deferred_dependents(queue_id, _unpark_batch()) > 0
    and (_budget_left('dependents')).n = allowed
  then
    -- All the jobs are locked, so wait for the next second. An attempt notifies idle consumers,
    -- whose claims would otherwise repeat it without a pause.
    perform set_config(tried_setting, this_second, false);
  end if;
  if (_budget_left('dependents')).n = allowed then
    return false;
  end if;
  -- Even if no job of this batch is due, one of the next batch may be.
  perform _record_progress(queue_id);
  return true;
end
$$;
