-- _lock_group_batch: the jobs of one group that may run together, in order: where their rows are.
--
-- Locks:  their rows; as _unpark_group_jobs.
-- Raises: nothing.
-- Notes:  The caller holds the group's lock, and has found that its first job may run.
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
  run tid[];
  locked tid[];
begin
  -- Those behind the first one may have been put aside.
  perform _unpark_group_jobs(array(
    select row(0, target.id, null, group_key, true)::loose_end
    from generate_series(2, least(n, 10000))));
  run := _next_in_groups(
    target, array[group_key], null, tail, _now(), least(n, 1000000) + target.group_limit - 1);
  if target.group_limit > 1 then
    -- The first ones may be due later, and leave a place to others.
    run := run[(
      select min(u.place)
      from unnest(run) with ordinality u (ctid, place)
      where u.ctid is not null):];
  end if;
  run := run[:least(n, coalesce(array_position(run, null) - 1, n))];
  -- None may come before one that somebody else holds.
  locked := _try_lock_ready(run, n, _now());
  return run[:coalesce((
    select min(u.place) - 1
    from unnest(run) with ordinality u (ctid, place)
    where u.ctid is distinct from locked[u.place]), n)];
end
$$;

comment on function _lock_group_batch is 'The next jobs of one group that may run together. Private.';
