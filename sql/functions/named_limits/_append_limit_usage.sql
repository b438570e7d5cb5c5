-- _append_limit_usage: replaces the current row of a named limit in limit_usage. It adds `cost` as
-- a start at `clock`. A queue's place becomes `place`, which is null to leave the line.
--
-- Locks:  the previous row. The caller holds the lock of the limit.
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
    delete from limit_usage u
    where u.name = name collate "C" and u.seq = (select s.seq from state s)
  )
  insert into limit_usage (name, seq, started_at, costs, line)
  select name, coalesce(s.seq + 1, 1), coalesce(b.started_at, '{}'), coalesce(b.costs, '{}'),
    to_jsonb(array(
      select p from _valid_places(s.line, clock) p where p.queue_id <> queue_id
      union all
      select place where place is not null))
  from state s
  cross join lateral (
    select array_agg(r.at) as started_at, array_agg(r.n) as costs
    from _recent_starts(s.started_at || case when cost > 0 then array[clock] end, s.costs || cost,
      s.span, clock) r
  ) b;
end
$$;
