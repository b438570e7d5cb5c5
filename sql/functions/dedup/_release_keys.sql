-- _release_keys: releases the dedup keys of deleted jobs.
--
-- Locks:  rows of dedup. Skips a row that a producer has locked: that producer is transferring the
--         key or has found its window open.
-- Notes:  An open window outlives a job that is done or dead, but not one that was cancelled or
--         purged (undone). A row that _keep_key_until has marked stays for the next job.
--         Cancelling a job also discards its deferred replacement.
create or replace function _release_keys(items loose_end[], undone boolean)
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
  kept tid[];
  unused tid[];
begin
  if undone then
    update replacement r
    set settings = null
    where r.ctid = any (array(
      select l.row_id
      from unnest(items) e
      cross join lateral _last_replacement(e.queue_id, e.dedup_key) l
      where l.job_id = e.job_id));
  end if;
  select array_agg(x.ctid) filter (where x.keep), array_agg(x.ctid) filter (where not x.keep)
  into kept, unused
  from unnest(items) e
  cross join lateral _key_row(e.queue_id, e.dedup_key) r
  cross join lateral (
    select k.ctid, (k.until is null and k.sweep_at > clock) is true as keep
    from dedup k
    where k.ctid = r.row_id
      and k.job_id = e.job_id
      and (undone or k.until is null or k.until <= clock)
    for update skip locked
  ) x;
  if kept is not null then
    update dedup d set job_id = _no_job() where d.ctid = any (kept);
  end if;
  if unused is not null then
    delete from dedup d where d.ctid = any (unused);
  end if;
end
$$;
