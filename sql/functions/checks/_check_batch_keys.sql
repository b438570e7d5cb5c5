-- _check_batch_keys: validates the dedup options and group keys of a batch.
--
-- Raises: 22023; DETAIL names the item.
-- Notes:  The dedup options apply to the whole batch, so they are also checked for items without a
--         key. '-' stands in for the missing key.
create or replace function _check_batch_keys(
  dedup_keys text[],
  dedup_mode text,
  dedup_for interval,
  dedup_max_wait interval,
  delays interval[],
  run_ats timestamptz[],
  group_keys text[]
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  perform _check_dedup(
    case when dedup_keys is not null then coalesce(u.key, '-') end, dedup_mode, dedup_for,
    dedup_max_wait, num_nonnulls(delays[u.ordinal], run_ats[u.ordinal]) > 0, u.ordinal)
  from unnest(coalesce(dedup_keys, array[null::text])) with ordinality u (key, ordinal);
  perform _check_group(u.key, u.ordinal)
  from unnest(group_keys) with ordinality u (key, ordinal);
end
$$;
