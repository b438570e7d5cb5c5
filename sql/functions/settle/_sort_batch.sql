-- _sort_batch: returns a batch's ids in ascending order, their input indexes and a slice size.
--
-- Notes:  Callers select rows with `id = any (ids)`, which probes the primary key in id order, and
--         find a row's arguments with _input_index. A join with unnest(ids, tokens) can be planned
--         as a sequential scan. slice is null if the batch can be settled at once.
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
    case
      -- Each item with a repeated id must see the effect of the one before it.
      when count(distinct x.id) < count(*) then 1
      when count(*) > _slice_size() then _slice_size()
    end
  into ids, indexes, slice
  from unnest(job_ids) with ordinality x(id, idx);
end
$$;
