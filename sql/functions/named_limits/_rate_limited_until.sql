-- _rate_limited_until: returns one row with the time from which a queue's rate_limit allows a
-- start. It is null or in the past if it allows one now.
--
-- Notes:  The planner inlines this function.
create or replace function _rate_limited_until(target queue, state throttle)
returns setof timestamptz
language sql
stable
as $$
  select e.until + coalesce(target.rate_interval - state.counted_for, '0')
  from _last_excess_start(state.counted_until, state.counted, target.rate_limit - 1) e (until)
$$;
