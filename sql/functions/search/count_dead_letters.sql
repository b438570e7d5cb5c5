-- count_dead_letters: counts each queue's jobs that are now in its dead-letter queue.
--
-- Raises: JQ001 no such queue; as _check_bound.
-- Notes:  A dead-letter queue is read once, however many queues share it.
create or replace function count_dead_letters(queue text default null, bound integer default 1000)
returns table (origin text, dead_letter_queue text, count bigint, exact boolean)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := case when queue is not null then _find_queue(queue) end;
begin
  perform _check_bound(bound);
  return query
  select o.name, (select q.name from queue q where q.id = d.id and q.current),
    coalesce((c.counts -> o.name)::bigint, 0), c.exact is not false
  from (
    select q.dead_letter_queue_id as id, array_agg(q.name) as names
    from (
      select * from queue v
      where v.id between coalesce(target.id, 0) and coalesce(target.id, 9223372036854775807)
      offset 0
    ) q
    where q.current and q.dead_letter_queue_id is not null
    group by 1
  ) d
  cross join lateral (
    select jsonb_object_agg(x.origin, x.count) filter (where x.origin is not null) as counts,
      bool_and(x.exact) as exact
    from (select l.origin, l.exact, count(*) from _scan_dead_letters(d.id, bound) l group by 1, 2) x
  ) c
  cross join unnest(d.names) o (name)
  order by 1;
end
$$;

comment on function count_dead_letters is $comment$
Counts each queue's dead letters that are live jobs in its dead-letter queue.

Returns one row for each queue that has a dead-letter queue. `origin` is the name of the queue.

Arguments:
  queue: The origin to count. Null means all queues.
  bound: How many jobs of each dead-letter queue to read, at least 1. At this limit, `count` is a
    lower bound and `exact` is false.

Errors: JQ001, 22023.

Example:
  select pgq_sql.create_queue('failures');
  select pgq_sql.alter_queue('emails', dead_letter_queue => 'failures');
  select pgq_sql.dead_letter_job(job_id => 2);
  select origin, dead_letter_queue, count from pgq_sql.count_dead_letters();
  -- emails | failures | 1
$comment$;
