-- _poll_queues: finds the queues that match names or patterns, and when each next needs a claim.
--
-- Locks:  with expects_commits, as _no_open_producer.
-- Raises: 22023 if queues is null, is not one-dimensional or contains a null.
-- Notes:  Claims also run maintenance, so a queue is due if any of its tasks may have
--         work. A running job counts, because only a sweep checks its lease. This costs a few index
--         probes per queue, a small part of an empty claim. No name contains ~, which sorts last.
--         An expired job also makes its dead-letter queue due, in case only that has a consumer.
--         A producer that commits while the query runs can be missed, because the query tests its
--         lock after taking the snapshot. A second statement would cost half as much again.
create or replace function _poll_queues(queues text[], expects_commits boolean)
returns table (ordinal bigint, queue text, due_in interval)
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
  clock constant timestamptz := _now();
  expiring constant bigint[] := array(
    select distinct unnest(array[e.id,
      (select q.dead_letter_queue_id from queue q where q.id = e.id and q.current)])
    from (
      select _queue_of(j.lane_id) from job j
      where j.expires_at <= clock order by j.expires_at desc limit 100
    ) e (id));
  has_producer_of_all constant boolean :=
    case when expects_commits then not _lock_is_free(_lane_lock_key(_all_lanes())) end;
begin
  perform _check_queue_list(queues);
  return query
  select u.ordinal, q.name::text collate "default",
    case when due.at < 'infinity' then greatest(due.at, clock) - clock end
  from unnest(queues) with ordinality u (pattern, ordinal)
  cross join lateral (
    select c.id, c.name, c.paused, c.keep_dead
    from queue c
    where c.current
      and c.name >= split_part(u.pattern, '*', 1) collate "C"
      and c.name <= replace(u.pattern, '*', '~') collate "C"
      and c.name like _like_pattern(u.pattern) collate "C" escape '!'
      -- As in _serves_queue, which would cost a call for each queue.
      and (c.name = u.pattern collate "C" or not exists (
        select
        from (select s.name, s.current from queue s where s.dead_letter_queue_id = c.id offset 0) s
        where s.current and s.name like _like_pattern(u.pattern) collate "C" escape '!'))
    order by c.name
    offset 0
  ) q
  cross join lateral (
    select least(
      (select min(least(oldest.run_at, case
           when not expects_commits then null
           -- The commit of an open producer may send no notification.
           when (has_producer_of_all or not _lock_is_free(_lane_lock_key(l.id)))
             and not _is_paused(q.id, q.paused)
           then clock + _commit_check_interval() end))
       from lane l
       left join _watermark(l.id) m on m.head <= clock
       left join lateral (
         select j.run_at
         from job j
         where j.lane_id = l.id
           and j.lane_id > 0
           and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
         order by j.run_at, j.id
         limit 1
       ) oldest on true
       where l.id between _first_lane(q.id) and _last_lane(q.id)),
      (select s.due_at from schedule s
       where s.queue = q.name and s.due_at < 'infinity'
         and (not q.paused or _pause_end(q.id) < 'infinity')
       order by s.due_at limit 1),
      (select d.dead_at + least(q.keep_dead, '2000 years') from dead_job d
       where d.queue_id = q.id and not d.blocks
         and d.dead_at > (select s.dead_after from _dead_scan_start(q.id, clock) s)
       order by d.dead_at limit 1),
      (select least(p.purge_at, clock + interval '2000 years') from dead_purge p
       where p.queue_id = q.id
       order by p.purge_at limit 1),
      (select k.sweep_at from dedup k
       where k.queue_id = q.id and k.sweep_at is not null
       order by k.sweep_at limit 1),
      (select clock from passed_over p where p.queue_id = q.id limit 1),
      case when q.id = any (expiring) then clock end) as at
    offset 0
  ) due;
end
$$;
