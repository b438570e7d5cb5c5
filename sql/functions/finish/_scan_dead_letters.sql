-- _scan_dead_letters: reads up to `bound` live jobs of a dead-letter queue, latest first.
--
-- Notes:  origin is the queue in which the job died, or null if the job is not a dead letter. exact
--         is false in every row if the scan reached the bound.
create or replace function _scan_dead_letters(queue_id bigint, bound integer)
returns table (id bigint, origin text, reason text, error text, dead_at timestamptz, exact boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  select x.id, case when p.schema = 'pgq_sql.dead-letter.v1' then p.queue end, p.reason, p.error,
    x.enqueued_at, count(*) over () < bound
  from (
    select j.*
    from _queue_lanes(queue_id, clock) l
    cross join lateral (
      select r.id, r.enqueued_at, r.payload
      from job r
      where r.lane_id = l.id and r.lane_id > 0 and r.run_at >= l.tail
      order by r.run_at desc, r.id desc
      limit bound
    ) j
    limit bound
  ) x
  -- Each use of a large payload fetches it again, so one call both tests and returns it.
  cross join jsonb_to_record(jsonb_path_query_first(x.payload, 'strict $ ? (@.type() == "object")'))
    p (schema text, queue text, reason text, error text);
end
$$;
