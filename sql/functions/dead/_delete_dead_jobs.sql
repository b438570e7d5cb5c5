-- _delete_dead_jobs: deletes the first of the given dead jobs that fit into the call's budget, and
-- returns their number.
--
-- Locks:  as _delete_side_rows and _review_within_budget. The caller has locked the dead jobs.
-- Notes:  The budget is charged the stored size, because a deletion does not decompress.
create or replace function _delete_dead_jobs(ids bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  allowed constant record := _budget_left('dead');
  bytes bigint;
  has_many_dependents boolean;
begin
  if coalesce(cardinality(ids), 0) = 0 then
    return 0::bigint;
  end if;
  select array_agg(u.id), sum(u.size)::bigint into ids, bytes
  from (
    select d.id, d.size, sum(d.size) over (order by d.dead_at, d.id) - d.size as before
    from (
      select x.id, x.dead_at,
        pg_column_size(x.payload)::bigint + coalesce(pg_column_size(x.headers), 0) as size
      from dead_job x
      where x.id = any (ids)
      offset 0
    ) d
  ) u
  where u.before < allowed.bytes;
  if ids is null then
    return 0::bigint;
  end if;
  has_many_dependents := exists (
    select from link l where l.on_id = any (ids) and l.on_id > 0 offset _unpark_batch());
  if has_many_dependents then
    -- Later calls read the links in batches; see _review_next_dependents.
    insert into passed_over (queue_id, job_id, group_key)
    select d.queue_id, d.id, '-1' from dead_job d
    where d.id = any (ids)
      and exists (select from link l where l.on_id = d.id and l.on_id > 0 offset 0);
  end if;
  delete from dead_job d where d.id = any (ids);
  perform _spend_budget('dead', cardinality(ids), bytes);
  perform _delete_side_rows(ids);
  perform _record_discarded_jobs(ids);
  if not has_many_dependents then
    perform _review_within_budget(c.ids) from _cancelled_for(ids) c (ids) where c.ids <> '{}';
  end if;
  return cardinality(ids)::bigint;
end
$$;
