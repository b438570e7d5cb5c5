-- _sample_queues: records the backlog of every queue and deletes old workers, once per minute.
--
-- Locks:  tries an advisory lock on the minute; as _add_to_series; old workers (SKIP LOCKED).
-- Raises: nothing under READ COMMITTED.
-- Notes:  All queues are sampled, so that a queue without a worker has a series too. The lock only
--         saves work: readers take the larger of two samples.
--         A call stops after 1,000 queues or a million jobs, and the minute's next call continues.
create or replace function _sample_queues()
returns void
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
  this_minute constant timestamptz := date_bin('1 minute', clock, 'epoch');
  last_id bigint;
  next_id bigint;
  sample record;
  jobs bigint := 0::bigint;
begin
  if exists (select from queue_minute m where m.minute = this_minute and m.queue_id = 0)
    or not pg_try_advisory_xact_lock(
      hashfloat8extended(date_part('epoch', this_minute), 'queue_minute'::regclass::bigint))
  then
    return;
  end if;
  select coalesce(-min(m.queue_id), 0) into last_id
  from queue_minute m where m.minute = this_minute and m.queue_id < 0;
  for sampled in 0..1000 loop
    select q.id into next_id from queue q where q.id > last_id and q.current order by q.id limit 1;
    exit when next_id is null or sampled = 1000 or jobs >= 1000000;
    last_id := next_id;
    sample := _backlog(last_id, 100000, clock);
    if sample.backlog > 0 then
      perform _add_to_series(last_id, clock, to_jsonb(sample));
      jobs := jobs + sample.backlog;
    end if;
  end loop;
  perform _add_to_series(
    case when next_id is null then 0 else -last_id end, clock, '{"backlog": 0}');
  delete from worker_report w
  where w.instance = any (array(
    select o.instance from worker_report o
    where o.last_seen_at < clock - case when o.stopped then interval '1 hour' else '24 hours' end
    limit 1000
    for update skip locked));
end
$$;
