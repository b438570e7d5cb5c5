-- _check_batch_keys: _check_dedup and _check_group for a batch, whose options hold for all its items.
--
-- Locks:  none.
-- Raises: 22023; DETAIL names the item.
-- Notes:  A batch with keys may have items without: their mode is checked all the same.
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
  from unnest(coalesce(dedup_keys, '{null}')) with ordinality u (key, ordinal);
  perform _check_group(u.key, u.ordinal)
  from unnest(group_keys) with ordinality u (key, ordinal);
end
$$;

comment on function _check_batch_keys is
  'Refuses impossible dedup and group keys of a batch (22023). Private.';
