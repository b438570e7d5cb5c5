-- _evaluate_next_in_lanes: evaluates the dependencies of the next n jobs in each lane of a queue.
--
-- Locks:  as _evaluate_dependencies and _unpark_for_claim.
create or replace function _evaluate_next_in_lanes(queue_id bigint, n integer, write_limit bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  max_reach constant integer := 1000;
  clock timestamptz := _now();
  reach bigint := n::bigint + 10;
  candidates bigint[];
  ready bigint;
  unparked boolean := false;
begin
  if _pending_link_flags() is not null then
    perform _flag_linked(_pending_link_flags());
  end if;
  write_limit := _write_limit_for(n, write_limit);
  loop
    -- The jobs are in the order of a claim, because the limit may cover only the first.
    select array_agg(r.id order by lane.id desc, r.run_at, r.id) filter (where r.unevaluated),
      count(*) filter (where not r.unevaluated)
    into candidates, ready
    from _lane_heads(queue_id, clock) lane
    cross join lateral (
      select * from _due_in_lane(lane.id, lane.head, lane.head_id, clock) j where j.ready
      limit reach
    ) r;
    if candidates is not null then
      ready := ready + _evaluate_dependencies(candidates, write_limit);
    end if;
    exit when ready >= n or _writes_until(write_limit) = 0;
    if candidates is not null and reach < max_reach then
      -- Widen the scan. One failure can cancel thousands of dependents, and an empty claim would
      -- make the worker sleep.
      reach := least(10 * reach, max_reach);
    else
      -- Unpark deferred dependents, once. They become due after the call began, so the next scan
      -- needs a new time.
      exit when unparked or not _unpark_for_claim(queue_id);
      unparked := true;
      write_limit := _write_limit_for(n, write_limit);
      clock := _now();
    end if;
  end loop;
end
$$;
