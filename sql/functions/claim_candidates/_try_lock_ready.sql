-- _try_lock_ready: locks the first n of the jobs that are claimable and returns their ctids.
--
-- Locks:  the job rows (SKIP LOCKED).
create or replace function _try_lock_ready(ctids tid[], n integer, clock timestamptz)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select x.ctid
    from unnest(ctids) u (ctid)
    cross join lateral (
      select y.ctid
      from job y
      where y.ctid = u.ctid
        and y.run_at <= clock
        and y.lease_until is null
        and (y.expires_at is null or y.expires_at > clock)
      for update skip locked
    ) x
    limit n);
end
$$;
