-- _sort_batch: returns a batch's ids in ascending order, their input indexes and a slice size.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Callers select rows with `id = any (ids)`, which probes the primary key in id order. A
--         join with unnest(ids, tokens) can be planned as a sequential scan. They find a row's
--         arguments at indexes[width_bucket(id, ids)], which is a binary search.
--         Subscripting a text or jsonb array takes linear time, so large batches are settled in
--         slices of 1,000. A batch with a duplicate id is settled one item at a time. Otherwise
--         slice is null.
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
