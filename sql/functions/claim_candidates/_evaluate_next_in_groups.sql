-- _evaluate_next_in_groups: evaluates the dependencies of the next jobs in each group.
--
-- Locks:  as _evaluate_dependencies.
-- Notes:  An unevaluated job blocks those behind it. Parking one can expose another, so this
--         repeats up to ten times while it makes progress within write_limit. Locked jobs stay
--         unevaluated.
create or replace function _evaluate_next_in_groups(target queue, groups text[], write_limit bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  tail constant timestamptz := _queue_tail(target.id, clock);
  evaluated bigint[];
  candidates bigint[];
begin
  for round in 1..10 loop
    candidates := array(
      select x.id
      from unnest(groups) g (key)
      cross join (values (_turn_queued()), (_turn_unparked())) state (turn)
      cross join lateral (
        select * from _waiting_in_group(target.id, g.key, state.turn, tail, clock) w
        where w.run_at <= clock
        limit coalesce(nullif(target.group_limit, unlimited()), 100) + 10
      ) x
      where x.unevaluated
      limit _writes_until(write_limit));
    exit when candidates in ('{}', evaluated);
    perform _evaluate_dependencies(candidates, write_limit);
    evaluated := candidates;
  end loop;
end
$$;
