-- _assign_keys: _assign_key for the jobs of a batch that were just inserted without theirs. Answers for
-- the whole batch, as enqueue_many.
--
-- job_ids: the new ones, ascending. places: which items of the batch they are. keys and holders: of
-- all items; a null holder: none had the key before. Without keys all are new.
--
-- Locks:  the rows of the jobs and the keys, which are the caller's.
-- Raises: nothing.
-- Notes:  width_bucket finds a row's element in a sorted array.
create or replace function _assign_keys(
  queue_id bigint,
  job_ids bigint[],
  keys text[],
  holders bigint[],
  places bigint[]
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
  new_keys constant text[] := _array_select(keys, places);
  rows tid[];
  ids bigint[];
begin
  if keys is null then
    return query
    select u.ordinal, u.job_id, 'inserted' from unnest(job_ids) with ordinality u (job_id, ordinal);
    return;
  end if;
  update job j
  set dedup_key = new_keys[width_bucket(j.id, job_ids)]
  where j.id = any (job_ids) and new_keys[width_bucket(j.id, job_ids)] is not null;
  select array_agg(k.ctid order by k.ctid), array_agg(u.job_id order by k.ctid)
  into rows, ids
  from unnest(job_ids, new_keys) u (job_id, key)
  cross join lateral (
    select d.ctid from dedup d
    where d.queue_id = _assign_keys.queue_id and d.key = u.key collate "C"
    offset 0
  ) k;
  update dedup d
  set job_id = ids[width_bucket(d.ctid, rows)]
  where d.ctid = any (rows);

  return query
  select u.ordinal,
    coalesce(
      u.holder, n.job_id, first_value(n.job_id) over (partition by u.key order by u.ordinal)),
    case when n.job_id is null then 'existing' else 'inserted' end
  from unnest(holders, keys) with ordinality u (holder, key, ordinal)
  left join unnest(job_ids, places) n (job_id, place) on n.place = u.ordinal
  order by u.ordinal;
end
$$;

comment on function _assign_keys is
  'Enters the new jobs of a batch as the holders of their dedup keys; answers for all its items. '
  'Private.';
