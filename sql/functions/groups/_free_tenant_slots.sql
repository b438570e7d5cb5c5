-- _free_tenant_slots: takes the slot from those of the jobs that hold one of a tenant between two
-- attempts. A job that is due keeps its position. Any other joins the tenant again when it is due.
--
-- Locks:  those jobs (SKIP LOCKED); as _unpark_group_jobs.
create or replace function _free_tenant_slots(ids bigint[])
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
  holders constant bigint[] := array(
    select j.id from job j
    where j.id = any (ids)
      and case when j.turn = _turn_holds_slot() and j.lease_until is null
        and j.group_key is not null
        then (select * from _is_tenant(_queue_of(j.lane_id), j.group_key)) end
    for no key update skip locked);
  items loose_end[];
begin
  if holders = '{}' then
    return;
  end if;
  with freed as (
    update job j
    set turn = case when j.run_at > clock then _turn_queued() else _turn_unparked() end,
      resume_at = case when j.run_at <= clock then _group_position(j) end
    where j.id = any (holders)
    returning _cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited) as item
  )
  select array_agg(f.item) into items from freed f where (f.item).awaited;
  if items is not null then
    perform _unpark_group_jobs(items);
  end if;
end
$$;
