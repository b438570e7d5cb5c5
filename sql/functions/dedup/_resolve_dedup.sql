-- _resolve_dedup: decides whether a job with a dedup key is new, a replacement or a duplicate.
-- Returns nulls, the deleted row of the job to replace, or only the holder's id, respectively.
--
-- Locks:  as _reserve_key, _delete_for_replace and _transfer_key.
-- Raises: as _reserve_key.
-- Notes:  Under the policies short and stately, a key becomes free when its job is first claimed.
--         While a window is open, a claimed job keeps the key under every policy and mode.
create or replace function _resolve_dedup(
  target queue,
  dedup_key text,
  replaces boolean,
  windowed boolean
)
returns job
language plpgsql
volatile
set search_path from current
as $$
declare
  frees_on_claim boolean := _policy_frees_key_on_claim(target.policy);
  transferred boolean;
  holder bigint;
  other job;
begin
  loop
    holder := _reserve_key(target.id, dedup_key, replaces or frees_on_claim, windowed);
    exit when holder is null;
    if not (frees_on_claim and _was_claimed(holder)) then
      if not replaces then
        other.id := holder;
        return other;
      end if;
      other := _delete_for_replace(holder);
      if other.id is not null then
        return other;
      end if;
    end if;
    transferred := _transfer_key(target.id, dedup_key, holder);
    exit when transferred;
    if transferred is null then
      replaces := false;
      frees_on_claim := false;
    end if;
  end loop;
  return null;
end
$$;
