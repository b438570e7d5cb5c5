-- _sort_batch: sorts a batch by job id, so that rows are locked in id order and an item's place is
-- found by binary search.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A batch is settled by `where id = any (ids)`, which can only be a probe of the primary
--         key; a join with unnest(ids, tokens) may turn into a scan of the table, and once ran at
--         98 instead of 900 calls a second. The item's other values are then found with
--         width_bucket(id, ids), a binary search in C, and `places`.
--         A text or jsonb at a place is found only by walking all before it. So large batches are
--         settled in slices, and those that name a job twice one by one, once all rows are locked.
create or replace function _sort_batch(
  job_ids bigint[],
  out ids bigint[],
  out indexes integer[],
  out slice integer
)
language plpgsql
immutable
set search_path from current
as $$
begin
  if cardinality(job_ids) = 1 then
    ids := job_ids;
    indexes := '{1}';
    return;
  end if;
  select array_agg(x.id order by x.id), array_agg(x.idx::integer order by x.id),
    case when count(distinct x.id) < count(*) then 1 when count(*) > 1000 then 1000 end
  into ids, indexes, slice
  from unnest(job_ids) with ordinality x(id, idx);
end
$$;

comment on function _sort_batch is
  'Ids in ascending order, the place of each in the input, and how many to settle at a time; null: '
  'all. Private.';
