-- _lock_group_batch: locks up to n runnable jobs of a group and returns their ctids. Those of a
-- sequence are consecutive.
--
-- Locks:  the job rows (SKIP LOCKED); as _unpark_group_jobs.
-- Notes:  The caller holds the group lock and has checked that the group's first job may run.
--         The batch is no larger than the group's rate allows.
create or replace function _lock_group_batch(
  target queue,
  group_key text,
  tail timestamptz,
  n integer
)
returns tid[]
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
  slots integer;
  batch tid[];
  locked tid[];
begin
  select l.slots, least(n, l.allowance) into slots, n
  from _group_limits(target, group_key, clock) l;
  target.group_limit := slots;
  if n = 0 then
    return '{}'::tid[];
  end if;
  -- The jobs after the first may be parked.
  perform _unpark_group_jobs(
    array_fill(_slot_item(target.id, group_key), array[least(n, 10000) - 1]));
  batch := _next_in_groups(target, array[group_key], null, tail, _now(), least(n, 1000000));
  if slots > 1 then
    return _try_lock_ready(batch, n, _now());
  end if;
  batch := batch[1:least(n, coalesce(array_position(batch, null) - 1, n))];
  -- To preserve the order, end the batch at the first job that cannot be locked.
  locked := _try_lock_ready(batch, n, _now());
  return batch[1:coalesce((
    select min(u.idx) - 1
    from unnest(batch) with ordinality u (ctid, idx)
    where u.ctid is distinct from locked[u.idx]), n)];
end
$$;
