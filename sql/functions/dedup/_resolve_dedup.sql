-- _resolve_dedup: asks for a job's dedup key: answers the row of the job that this one replaces, or only
-- the id of one that keeps the key, or nulls.
--
-- Locks:  as _reserve_key, _delete_for_replace and _transfer_key.
-- Raises: 40001 above READ COMMITTED, if the key was taken since the snapshot.
-- Notes:  With the policies short and stately a key is free again once its job has begun. What has
--         begun within an open window keeps it, whatever the policy and the mode.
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
  passes boolean := _policy_frees_key_on_claim(target.policy);
  passed boolean;
  holder bigint;
  other job;
begin
  loop
    holder := _reserve_key(target.id, dedup_key, replaces or passes, windowed);
    exit when holder is null;
    if not (passes and _was_claimed(holder)) then
      if not replaces then
        other.id := holder;
        return other;
      end if;
      other := _delete_for_replace(holder);
      if other.id is not null then
        return other;
      end if;
    end if;
    passed := _transfer_key(target.id, dedup_key, holder);
    exit when passed;
    if passed is null then
      replaces := false;
      passes := false;
    end if;
  end loop;
  return null;
end
$$;

comment on function _resolve_dedup is
  'The row of the job that a new one replaces, or the id alone of one that keeps the dedup key. '
  'Private.';
