-- sweep: runs bounded maintenance on every queue and removes expired history.
--
-- Locks:  the affected job rows (SKIP LOCKED), so sweeps can run concurrently; as _sweep_history.
-- Raises: 22023 if n is null or negative; 25001 if the transaction is not READ COMMITTED.
-- Notes:  Claims under READ COMMITTED maintain their own queue. Other queues and history need this
--         function, for example from pg_cron.
--         It scans each lane from its start, to find jobs enqueued after the clock was set back.
--         While a snapshot is held, that scan passes every job finished since, so call it about
--         once a minute.
create or replace function sweep(n integer default 1000)
returns table (task text, count bigint)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target_id bigint;
  known boolean;
  swept record;
  recovered bigint := 0::bigint;
  exhausted bigint := 0::bigint;
  late bigint := 0::bigint;
  expired bigint := 0::bigint;
  purged bigint := 0::bigint;
  stranded bigint := 0::bigint;
  dropped bigint := 0::bigint;
begin
  if n is null or n < 0 then
    raise exception 'n is % but must be at least 0', coalesce(n::text, 'null')
      using errcode = '22023';
  end if;
  perform _require_read_committed('sweep');
  for target_id, known in
    select q.id, bool_or(q.current) from queue q group by q.id order by q.id
  loop
    -- Skip a dropped queue once it has no rows left.
    continue when not known and not exists (
        select from job j
        where j.lane_id between _first_lane(target_id) and _last_lane(target_id)
          and j.lane_id > 0)
      and not exists (select from dead_job d where d.queue_id = target_id)
      and not exists (select from dedup d where d.queue_id = target_id);
    perform _advance_watermarks(target_id);
    swept := _sweep_queue(target_id, n, whole => true);
    recovered := recovered + swept.recovered;
    exhausted := exhausted + swept.exhausted;
    late := late + swept.late;
    expired := expired + swept.expired;
    purged := purged + swept.purged;
    stranded := stranded + swept.stranded;
    if not known then
      dropped := dropped + _sweep_dropped_queue(target_id, n);
    end if;
  end loop;
  stranded := stranded + _repair_links(n);
  return query values
    ('recovered', recovered), ('exhausted', exhausted), ('late', late), ('expired', expired),
    ('purged', purged), ('stranded', stranded), ('dropped', dropped),
    ('fired', _fire_schedules(n)), ('history', _sweep_history());
end
$$;

comment on function sweep is
  'Runs maintenance on every queue. n limits the jobs per lane, the expired, purged and dropped '
  'jobs per queue, and the jobs fired. Returns a count for each task: recovered (lease expired; '
  'requeued), exhausted (lease expired on the last attempt; dead-lettered), late (committed below '
  'the watermark; requeued), expired (past expires_at; dead-lettered), purged (dead jobs past '
  'keep_dead and dedup keys past their window), stranded (unparked after a missed wake-up, or '
  'dead-lettered because the parent is dead), dropped (jobs of a dropped queue; dead-lettered), '
  'fired (jobs created by schedules) and history (days of history past keep_done). Later versions '
  'may add tasks. Errors: 22023, 25001.';
