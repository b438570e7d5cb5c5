-- _resolve_key: decides whether a job with a dedup key is new, a replacement or a duplicate.
-- The outcome is that of enqueue: inserted, replaced or existing.
--
-- Locks:  as _reserve_key, _delete_for_replace and _transfer_key.
-- Raises: as _reserve_key.
-- Notes:  `replaced` is the deleted row of the job to replace, and `holder` the existing job.
--         With the outcome inserted, `holder` is the live job that has lost the key, or null.
--         Unless the outcome is existing, the caller inserts a job and calls _assign_key.
--         Under the policies short and stately, a key becomes free when its job is first claimed.
--         _reserve_key leaves it to this function to free the key of their jobs that cannot run.
--         While a window is open, a claimed job keeps the key under every policy and mode.
create or replace function _resolve_key(
  target queue,
  dedup_key text,
  replaces boolean,
  windowed boolean,
  out outcome text,
  out holder bigint,
  out replaced job
)
language plpgsql
volatile
set search_path from current
as $$
declare
  frees_on_claim boolean := _policy_frees_key_on_claim(target.policy);
  transferred boolean;
begin
  loop
    holder := _reserve_key(target.id, dedup_key, replaces or frees_on_claim, windowed);
    exit when holder is null;
    -- Each window admits a job, so the job of an earlier window is neither kept nor replaced.
    if not (frees_on_claim and (_was_claimed(holder) or not (replaces or _can_run(holder)))
      or (replaces or frees_on_claim) and _window_has_ended(target.id, dedup_key))
    then
      if not replaces then
        outcome := 'existing';
        return;
      end if;
      replaced := _delete_for_replace(holder);
      if replaced.id is not null then
        outcome := 'replaced';
        return;
      end if;
    end if;
    transferred := _transfer_key(target.id, dedup_key, holder);
    exit when transferred;
    if transferred is null then
      replaces := false;
      frees_on_claim := false;
    end if;
  end loop;
  outcome := 'inserted';
end
$$;
