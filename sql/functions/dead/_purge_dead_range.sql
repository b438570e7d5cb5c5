-- _purge_dead_range: deletes up to n jobs without their own keep_dead from a range of dead_at.
-- `complete` is false if a limit may have stopped it.
--
-- Locks:  the dead_job rows (SKIP LOCKED); as _delete_dead_jobs.
-- Notes:  The caller chooses a range of at most n jobs, plus those that died in the same statement
--         as the last one. The index has no order among these, so a range cannot divide them.
create or replace function _purge_dead_range(
  queue_id bigint,
  dead_after timestamptz,
  dead_until timestamptz,
  n integer,
  out purged bigint,
  out complete boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids constant bigint[] := array(
    select d.id
    from dead_job d
    where d.queue_id = _purge_dead_range.queue_id
      and d.dead_at > dead_after and d.dead_at <= dead_until
      and not d.blocks
      and _own_keep_dead(d.id, d.redrives) is null
    order by d.dead_at
    limit n
    for update skip locked);
begin
  purged := _delete_dead_jobs(ids);
  complete := purged = cardinality(ids) and purged < n;
end
$$;
