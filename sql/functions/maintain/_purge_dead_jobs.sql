-- _purge_dead_jobs: deletes up to n dead jobs older than keep_dead and returns their number.
--
-- Locks:  the dead_job rows (SKIP LOCKED); as _delete_side_rows.
-- Raises: nothing.
-- Notes:  A dead job that blocks its group is never purged. The longest duration means forever,
--         because intervals are finite before PostgreSQL 17.
--         The call's budget is charged the stored size, because a deletion does not decompress.
create or replace function _purge_dead_jobs(target queue, n integer)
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
  clock constant timestamptz := _now();
  allowed constant record := _budget_left('dead');
  purged bigint;
  bytes bigint;
  ids bigint[];
begin
  with due as (
    select x.id, x.dead_at,
      pg_column_size(x.payload)::bigint + coalesce(pg_column_size(x.headers), 0) as size
    from dead_job x
    where x.queue_id = target.id
      and x.dead_at < case when target.keep_dead < interval '9007199254740 ms'
        then clock - target.keep_dead else '-infinity' end
      and not x.blocks
    order by x.dead_at
    limit least(n, allowed.n)
    for update skip locked
  ), taken as (
    select u.id, u.size
    from (select *, sum(size) over (order by dead_at, id) - size as before from due) u
    where u.before < allowed.bytes
  ), removed as (
    delete from dead_job d where d.id = any (array(select t.id from taken t))
    returning d.id
  )
  select count(*), (select sum(t.size)::bigint from taken t), array_agg(r.id)
  into purged, bytes, ids
  from removed r;
  perform _spend_budget('dead', purged, bytes);
  perform _delete_side_rows(ids) where ids is not null;
  return purged;
end
$$;
