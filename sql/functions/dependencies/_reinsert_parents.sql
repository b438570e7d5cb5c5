-- _reinsert_parents: inserts running jobs that the caller has deleted, so that they run again after
-- their children.
--
-- Locks:  as _register_producer, _unpark_group_jobs and _park_dependents.
-- Notes:  A parent frees its group slot, since its children may be in the same group. Waits that it
--         leaves open no longer wake it.
create or replace function _reinsert_parents(parents job[])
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
  ids constant bigint[] := array(select p.id from unnest(parents) p);
  parent job;
  items loose_end[] := array[]::loose_end[];
begin
  foreach parent in array parents loop
    items := items
      || _cleanup_item(parent.id, parent.lane_id, null, parent.group_key, parent.awaited);
    parent.resume_at := _group_position(parent);
    parent.run_at := _register_producer(parent.lane_id);
    parent.turn := _turn_unparked();
    parent.linked := true;
    parent.children := null;
    parent.awaited := null;
    parent.lease_until := null;
    parent.worker := null;
    insert into job overriding system value values (parent.*);
    insert into job_wait (job_id, name, abandoned)
    select parent.id, w.name, true from _open_waits(parent.id) w
    on conflict on constraint job_wait_pkey do update set abandoned = true;
  end loop;
  perform _unpark_group_jobs(items);
  perform _notify_job_queues(ids);
  perform _park_dependents(ids);
end
$$;
