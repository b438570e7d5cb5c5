-- count_matching_by_error: counts the latest dead jobs and dead letters that match a filter, by
-- their last error.
--
-- Raises: JQ001 no such queue; as _check_job_filter and _check_bound.
-- Notes:  The private key `_sample`, alone or with `queue`, gives the dashboard the rows of
--         _sample_dead_by_error. Its role cannot call a private function. With the private
--         key `_by_message`, `pattern` is the whole message.
create or replace function count_matching_by_error(filter jsonb, bound integer default 1000)
returns table (
  origin text,
  dead_letter_queue text,
  reason text,
  pattern text,
  count bigint,
  first_dead_at timestamptz,
  last_dead_at timestamptz,
  job_id bigint,
  exact boolean
)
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
  by_message constant boolean := filter ? '_by_message';
  target queue;
  origin_ids bigint[];
  letter_queue_ids bigint[];
begin
  filter := _without_key(filter, '_by_message');
  perform _check_job_filter(_without_key(filter, '_sample'));
  perform _check_bound(bound);

  -- 1. Choose the queues whose dead jobs are read, including dropped ones, and the dead-letter
  -- queues whose live jobs are read.
  if not filter ? 'queue' then
    select array_agg(distinct v.id),
      array_agg(distinct v.dead_letter_queue_id) filter (where v.current)
    into origin_ids, letter_queue_ids
    from queue v;
  else
    target := _find_queue(filter ->> 'queue');
    origin_ids := _queue_ids(target.name);
    -- The queue's dead-letter queue, and the queue itself if it receives dead letters.
    letter_queue_ids := array[target.dead_letter_queue_id, (
      select target.id from queue o
      where o.dead_letter_queue_id = target.id and o.current limit 1)];
  end if;

  if filter ? '_sample' then
    return query
    select * from _sample_dead_by_error(target.name, origin_ids, letter_queue_ids);
    return;
  end if;

  -- 2. Read up to `bound` of the latest jobs of each of these queues.
  return query
  with dead as (
    select q.name, null as letters_in, d.*, count(*) over (partition by q.id) < bound as exact
    from (select distinct v.id, v.name from queue v where v.id = any (origin_ids)) q
    cross join lateral (
      select x.id, x.reason, x.error, x.dead_at
      from dead_job x where x.queue_id = q.id order by x.dead_at desc limit bound
    ) d
    union all
    select l.origin, q.name, l.id, l.reason, l.error, l.dead_at, l.exact
    from (select v.id, v.name from queue v where v.id = any (letter_queue_ids) and v.current) q
    cross join _scan_dead_letters(q.id, bound) l
    -- A job without an origin is no dead letter. Queues can share a dead-letter queue, so if the
    -- filter names a queue, the letter must come from that queue or be in it.
    where l.origin is not null and coalesce(target.name, q.name) in (l.origin, q.name)
  )
  -- 3. Count by error pattern. The filter's other keys are tested only on the jobs that were read.
  select d.name, d.letters_in, d.reason,
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    count(*), min(d.dead_at), max(d.dead_at), max(d.id), bool_and(d.exact)
  from dead d
  cross join lateral (
    select case when by_message then _error_message(d.error) else _error_group(d.error) end
  ) g (pattern)
  where filter - 'queue' = '{}' or d.id in (
    select s.job_id from _scan_jobs(filter - 'queue', array(select x.id from dead x)) s
    where s.matches)
  group by 1, 2, 3, g.pattern
  order by 5 desc, 8 desc;
end
$$;

comment on function count_matching_by_error is $comment$
Counts the dead jobs that match a filter by their last error.

Returns rows like those of `count_dead_by_error`.

Arguments:
  filter: A JSON object, as in `find_jobs`. The key `queue` selects an origin or a dead-letter
    queue.
  bound: As in `count_dead_by_error`. It limits the jobs that are read, whether or not they match.

Errors: JQ001, JQ005, 22023.

Example:
  select pgq_sql.dead_letter_job(job_id => 2, error => 'no user 42');
  select pattern, count from pgq_sql.count_matching_by_error('{"error_has": "no user"}');
  -- no user # | 1
$comment$;
