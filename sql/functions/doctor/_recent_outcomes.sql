-- _recent_outcomes: returns how many attempts in a queue the workers have reported as completed and
-- as retried, in the last `minutes` minutes including the current one.
create or replace function _recent_outcomes(
  queue_id bigint,
  minutes integer,
  clock timestamptz,
  out completed numeric,
  out retried numeric
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  select coalesce(sum(m.completed), 0), coalesce(sum(m.retried), 0) into completed, retried
  from generate_series(0, minutes - 1) ago
  cross join lateral (
    select x.completed, x.retried from queue_minute x
    where x.minute = date_bin('1 minute', clock, 'epoch') - ago * interval '1 minute'
      and x.queue_id = _recent_outcomes.queue_id
    offset 0) m;
end
$$;
