-- _try_lock_in_order: locks the first n claimable candidates and returns their ctids. It omits the
-- jobs that follow one of their group that it cannot lock.
--
-- Locks:  as _try_lock_ready. The caller holds the group locks.
-- Notes:  `grouped` includes the candidates that have a group. If one of them has changed since it
--         was selected, its group is unknown, and all later ones are omitted.
create or replace function _try_lock_in_order(
  candidates tid[],
  grouped tid[],
  n integer,
  clock timestamptz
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
  locked tid[] := _try_lock_ready(candidates, n, clock);
  candidate record;
  blocked text[] := array[]::text[];
  all_blocked boolean := false;
begin
  if locked = candidates[1:cardinality(locked)] then
    return locked;
  end if;
  locked := '{}';
  for candidate in
    select u.ctid, j.group_key, j.id is null as has_changed
    from unnest(candidates) u (ctid)
    left join lateral (select x.id, x.group_key from job x where x.ctid = u.ctid offset 0) j on true
  loop
    if candidate.has_changed then
      all_blocked := all_blocked or candidate.ctid = any (grouped);
    elsif candidate.group_key is not null and (all_blocked or candidate.group_key = any (blocked))
    then
      continue;
    elsif _try_lock_ready(array[candidate.ctid], 1, clock) = '{}' then
      blocked := blocked || candidate.group_key;
    else
      locked := locked || candidate.ctid;
      exit when cardinality(locked) = n;
    end if;
  end loop;
  return locked;
end
$$;
