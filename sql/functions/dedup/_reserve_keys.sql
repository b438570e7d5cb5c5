-- _reserve_keys: reserves the dedup keys of a batch and returns the holder of each item's key.
--
-- Locks:  as _reserve_key, in key order.
-- Raises: as _reserve_key.
-- Notes:  Rows are sorted by holder, the order in which the caller must lock jobs. is_new is true
--         if the key was free and no earlier item has it.
create or replace function _reserve_keys(
  queue_id bigint,
  keys text[],
  replacing boolean,
  windowed boolean
)
returns table (item bigint, holder bigint, is_new boolean)
language plpgsql
volatile
set search_path from current
as $$
declare
  taken text[];
  holders bigint[];
begin
  select array_agg(k.key), array_agg(_reserve_key(queue_id, k.key, replacing, windowed => windowed))
  into taken, holders
  from (select distinct u.key collate "C" as key from unnest(keys) u (key) order by 1) k
  where k.key is not null;
  return query
  select u.ordinal, k.holder,
    k.holder is null
      and (u.key is null or u.ordinal = min(u.ordinal) over (partition by u.key))
  from unnest(keys) with ordinality u (key, ordinal)
  left join unnest(taken, holders) k (key, holder) on k.key = u.key
  order by k.holder, u.ordinal;
end
$$;
