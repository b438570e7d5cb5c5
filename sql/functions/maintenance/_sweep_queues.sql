-- _sweep_queues: sweeps these queues for sweep(n). It returns the total of each task, and the first
-- queue in which a task reached its limit, if any.
--
-- Locks:  as _sweep_whole_queue and _sweep_dropped_queue.
create or replace function _sweep_queues(
  ids bigint[],
  n integer,
  out recovered bigint,
  out exhausted bigint,
  out late bigint,
  out purged bigint,
  out stranded bigint,
  out dropped bigint,
  out first_at_limit bigint
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  renewed bigint := 0::bigint;
  queue_id bigint;
  swept record;
begin
  recovered := 0::bigint;
  exhausted := 0::bigint;
  late := 0::bigint;
  purged := 0::bigint;
  stranded := 0::bigint;
  dropped := 0::bigint;
  foreach queue_id in array ids loop
    swept := _sweep_whole_queue(queue_id, n);
    recovered := recovered + swept.recovered;
    exhausted := exhausted + swept.exhausted;
    late := late + swept.late;
    purged := purged + swept.purged;
    stranded := stranded + swept.stranded;
    -- A dropped queue has jobs if their producer committed after drop_queue.
    if not exists (select from queue q where q.id = queue_id and q.current) then
      dropped := dropped + _sweep_dropped_queue(queue_id, (_budget_left('dropped')).n);
    end if;
    -- The loop continues, because each of the other tasks has its own budget.
    if first_at_limit is null and _budget_is_spent() then
      first_at_limit := queue_id;
    end if;
    if renewed < _renewable_rows(n) then
      renewed := renewed + _renew_budget();
    end if;
  end loop;
end
$$;
