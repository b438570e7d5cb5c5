-- _reserve_outbox_keys: reserves the external ids and dedup keys of outbox messages, so that
-- concurrent deliveries do not deadlock.
--
-- Locks:  external ids and then dedup keys, each in sorted order, as _enqueue_each.
-- Raises: as _obtain_external_id and _reserve_keys.
-- Notes:  The caller must pass every message to enqueue, which also rejects the invalid keys that
--         are skipped here. A message whose external id is taken reserves no dedup key.
create or replace function _reserve_outbox_keys(target queue, messages jsonb[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  item record;
  previous text;
  taken boolean;
  key text;
  keys text[];
  replacing boolean := _policy_frees_key_on_claim(target.policy);
begin
  for item in
    select (u.body #>> '{options,external_id}') collate "C" as external_id,
      u.body #>> '{options,dedup_key}' as dedup_key, u.body #>> '{options,dedup_mode}' as dedup_mode
    from unnest(messages) with ordinality u (body, place)
    where u.body -> 'options' ?| '{external_id,dedup_key}' or target.policy <> 'standard'
    order by 1, u.place
  loop
    if _is_valid_key(item.external_id) then
      taken := _obtain_external_id(target.id, item.external_id) is not null
        or item.external_id = previous;
      previous := item.external_id;
      continue when taken;
    end if;
    continue when not _is_valid_key(item.dedup_key);
    key := case target.policy when 'standard' then item.dedup_key
      else (_apply_policy(target, null, null, item.dedup_key, null)).dedup_key end;
    keys := keys || key;
    replacing := replacing or coalesce(item.dedup_mode, 'ignore') <> 'ignore';
  end loop;
  if keys is not null then
    perform from _reserve_keys(target.id, keys, replacing, windowed => false);
  end if;
end
$$;
