-- _sample_dead_by_error: estimates the rows of count_matching_by_error from a sample of all dead
-- jobs and dead letters. A null queue_name means all queues.
--
-- Notes:  `count` and `exact` are those of _scale_sample.
create or replace function _sample_dead_by_error(
  queue_name text,
  origin_ids bigint[],
  letter_queue_ids bigint[]
)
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
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query
  -- `offset 0` keeps each scan a TID range scan of one page.
  with dead as (
    select (select v.name from queue v where v.id = d.queue_id limit 1)::text as origin,
      null as letters_in, d.id, d.reason, d.error, d.dead_at, p.page_start, p.stride
    from _sample_pages('dead_job') p
    cross join lateral (
      select x.queue_id, x.id, x.reason, x.error, x.dead_at
      from dead_job x where x.ctid > p.page_start and x.ctid < p.page_end offset 0
    ) d
    where d.queue_id = any (origin_ids)
    union all
    select l.queue, q.name::text, j.id, l.reason, l.error, j.enqueued_at, p.page_start, p.stride
    from _sample_pages('job') p
    cross join lateral (
      select x.lane_id, x.id, x.enqueued_at, x.payload
      from job x where x.ctid > p.page_start and x.ctid < p.page_end offset 0
    ) j
    cross join lateral (
      select v.name from queue v where v.id = _queue_of(j.lane_id) and v.current offset 0
    ) q
    cross join jsonb_to_record(
      jsonb_path_query_first(j.payload, 'strict $ ? (@.schema == "pgq_sql.dead-letter.v1")')
    ) l (queue text, reason text, error text)
    where cardinality(array_remove(letter_queue_ids, null)) > 0
      and _queue_of(j.lane_id) = any (letter_queue_ids)
      and l.queue is not null and coalesce(queue_name, q.name) in (l.queue, q.name)
  )
  select g.origin collate "default", g.letters_in collate "default", g.reason,
    _unambiguous_pattern(
      g.pattern, max(length(g.pattern)) over (partition by _without_causes(g.pattern))),
    s.count, g.first_dead_at, g.last_dead_at, g.job_id, s.exact
  from (
    select d.origin, d.letters_in, d.reason, _error_group(d.error) as pattern, d.stride,
      count(*) as jobs, count(distinct d.page_start) as pages,
      min(d.dead_at) as first_dead_at, max(d.dead_at) as last_dead_at, max(d.id) as job_id
    from dead d
    group by 1, 2, 3, 4, 5
  ) g
  cross join _scale_sample(g.jobs, g.pages, g.stride) s;
end
$$;
