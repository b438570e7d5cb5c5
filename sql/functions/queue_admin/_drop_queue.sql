-- _drop_queue: drops a queue, and with force its live jobs. Returns the number of jobs deleted.
--
-- Locks:  its subscriptions; its rows of dedup, by key; with force as _remove_jobs; as
--         _delete_queue_rows; its rows of queue_minute. The caller has called _lock_queue_table.
-- Raises: JQ004 if it has jobs or is another queue's dead-letter queue.
-- Notes:  A concurrent producer can still commit jobs. sweep moves them to dead_job with the reason
--         'queue dropped'. The settings stay in table queue because dead and done jobs refer to
--         them.
create or replace function _drop_queue(target queue, force boolean)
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
  other text;
  dropped bigint := 0::bigint;
begin
  select q.name into other from queue q where q.dead_letter_queue_id = target.id and q.current;
  if found then
    raise exception 'cannot drop a queue that is in use as a dead_letter_queue'
      using errcode = 'JQ004',
        detail = format('queue "%s" receives the dead letters of "%s"', target.name, other),
        hint = 'First change the other queue''s dead_letter_queue with alter_queue.';
  end if;
  if not force and exists (
    select from job j
    where j.lane_id between _first_lane(target.id) and _last_lane(target.id) and j.lane_id > 0)
  then
    raise exception 'the queue has jobs'
      using errcode = 'JQ004',
        detail = format('queue "%s"', target.name),
        hint = 'Wait for the jobs to finish, or use force => true.';
  end if;
  update queue q set current = false where q.version = target.version;
  delete from subscription s where s.queue_id = target.id;
  delete from dedup d where d.queue_id = target.id;
  if force then
    dropped := _remove_jobs(target.id, running => true);
  end if;
  perform _delete_queue_rows(target.id, null);
  -- A locked row expires with its minute.
  delete from queue_minute m
  where m.ctid = any (array(
    select o.ctid from queue_minute o
    where o.minute > '-infinity' and o.queue_id = target.id
    for update skip locked));
  perform _notify_queue_change(target, dropped => true);
  return dropped;
end
$$;
