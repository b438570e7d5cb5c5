-- _assign_keys: assigns dedup keys to newly inserted jobs and returns the result of enqueue_many.
--
-- Locks:  the rows of the jobs and keys, which the caller already holds.
-- Notes:  job_ids lists the new jobs in ascending order, and indexes their positions in the batch.
--         keys and holders have one element for every item; a null holder means that the key was
--         free.
--         width_bucket does a binary search in a sorted array.
create or replace function _assign_keys(
  queue_id bigint,
  job_ids bigint[],
  keys text[],
  holders bigint[],
  indexes bigint[]
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  new_keys constant text[] := _array_select(keys, indexes);
  ctids tid[];
  ids bigint[];
begin
  update job j
  set dedup_key = new_keys[width_bucket(j.id, job_ids)]
  where j.id = any (job_ids) and new_keys[width_bucket(j.id, job_ids)] is not null;
  select array_agg(k.row_id order by k.row_id), array_agg(u.job_id order by k.row_id)
  into ctids, ids
  from unnest(job_ids, new_keys) u (job_id, key)
  cross join lateral _key_row(_assign_keys.queue_id, u.key) k;
  update dedup d
  set job_id = ids[width_bucket(d.ctid, ctids)],
    until = null,
    sweep_at = _keep_key_until(ids[width_bucket(d.ctid, ctids)], d.sweep_at)
  where d.ctid = any (ctids);

  return query
  select u.ordinal,
    coalesce(
      u.holder, n.job_id, first_value(n.job_id) over (partition by u.key order by u.ordinal)),
    case when n.job_id is null then 'existing' else 'inserted' end
  from unnest(holders, keys) with ordinality u (holder, key, ordinal)
  left join unnest(job_ids, indexes) n (job_id, ordinal) on n.ordinal = u.ordinal
  order by u.ordinal;
end
$$;
