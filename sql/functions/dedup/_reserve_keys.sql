-- _reserve_keys: _reserve_key for the items of a batch. Answers each item with a row, in the order in
-- which they are to be dealt with: by the jobs that hold their keys. is_new: nobody holds the key,
-- nor has an item before this one the same.
--
-- Locks:  as _reserve_key, all keys in their order.
-- Raises: as _reserve_key.
create or replace function _reserve_keys(
  queue_id bigint,
  keys text[],
  replacing boolean,
  windowed boolean
)
returns table (place bigint, holder bigint, is_new boolean)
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

comment on function _reserve_keys is
  'Takes the dedup keys of a batch; answers who holds them, item by item. Private.';
