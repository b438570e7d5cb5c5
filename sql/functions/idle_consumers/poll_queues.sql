-- poll_queues: finds the queues that match names or patterns, and when each next needs a claim.
--
-- Locks:  as _has_open_producer.
-- Raises: 22023 if queues is null, is not one-dimensional or contains a null.
-- Notes:  Claims also run maintenance, so a queue is due if any of its tasks may have
--         work. A running job counts, because only a sweep checks its lease. This costs a few index
--         probes per queue, a small part of an empty claim.
--         An expired job also makes its dead-letter queue due, in case only that has a consumer.
create or replace function poll_queues(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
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
  with_open_producer bigint[];
begin
  perform _check_queue_list(queues);
  -- This comes first, so that the next statement sees the jobs of a producer that has just ended.
  with_open_producer := array(
    select q.id
    from unnest(queues) u (pattern)
    cross join _matching_queues(u.pattern) q
    where (select * from _has_open_producer(q.id)) and not _is_paused(q.id, q.paused));
  return query
  select u.ordinal, q.name::text collate "default",
    case when due.at < 'infinity' then greatest(due.at, clock) - clock end
  from unnest(queues) with ordinality u (pattern, ordinal)
  cross join _matching_queues(u.pattern) q
  cross join lateral (
    select least(
      (select min(oldest.run_at)
       from lane l
       left join _watermark(l.id) m on m.head <= clock
       cross join lateral (
         select j.run_at
         from job j
         where j.lane_id = l.id
           and j.lane_id > 0
           and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
         order by j.run_at, j.id
         limit 1
       ) oldest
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
      case when q.id = any (with_open_producer) then clock + _commit_check_interval() end,
      case when q.id = any (expiring) then clock end) as at
    offset 0
  ) due;
end
$$;

comment on function poll_queues is $comment$
Returns the queues that match names or patterns, and when each next needs a claim.

This is much cheaper than a claim from each queue. `ordinal` is the position in `queues`, and an
element without a match has no row. Unless a job is added, a claim from the queue is unnecessary for
the interval `due_in`, or indefinitely if that is null. Zero means that the queue has ready or
running jobs, or needs maintenance. It is at most 0.5 seconds while another transaction has enqueued
to a queue that is not paused.

Arguments:
  queues: Queue names, and patterns in which `*` stands for any characters.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;
