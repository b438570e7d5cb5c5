-- _append_limit_usage: replaces the current row of a named limit in limit_usage. It adds `cost` as
-- a start at `clock`. A queue's place becomes `place`, which is null to leave the line.
--
-- Locks:  the previous row (SKIP LOCKED). The caller holds the lock of the limit.
create or replace function _append_limit_usage(
  name text,
  cost bigint,
  queue_id bigint,
  place limit_place,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  with state as materialized (
    select l.span, l.seq, l.started_at, l.costs, l.line from _limit_state(name, clock) l
  ), superseded as (
    -- An open drop_limit may have locked the row.
    delete from limit_usage u
    where u.ctid = (
      select x.ctid from limit_usage x
      where x.name = name collate "C" and x.seq = (select s.seq from state s)
      for update skip locked)
  )
  insert into limit_usage
  select name, coalesce(s.seq + 1, 1), coalesce(b.started_at, '{}'), coalesce(b.costs, '{}'),
    coalesce(w.queue_ids, '{}'), coalesce(w.job_ids, '{}'), coalesce(w.job_costs, '{}'),
    coalesce(w.priorities, '{}'), coalesce(w.since, '{}'), coalesce(w.fits_at, '{}')
  from state s
  cross join lateral (
    select array_agg(r.at) as started_at, array_agg(r.n) as costs
    from _recent_starts(s.started_at || case when cost > 0 then array[clock] end, s.costs || cost,
      s.span, clock) r
  ) b
  cross join lateral (
    select array_agg(p.queue_id), array_agg(p.job_id), array_agg(p.cost), array_agg(p.priority),
      array_agg(p.since), array_agg(p.fits_at)
    from (
      select x.* from unnest(s.line) x
      -- A place that waits for a pause without end never times out.
      where x.queue_id <> queue_id
        and case when x.fits_at = 'infinity' then _is_valid_place(x, clock) else true end
      union all
      select (place).* where place is not null
    ) p
  ) w (queue_ids, job_ids, job_costs, priorities, since, fits_at);
end
$$;
