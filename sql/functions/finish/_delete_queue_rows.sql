-- _delete_queue_rows: deletes the rows that belong to a dropped queue itself, and not to its jobs.
-- It deletes up to n rows of each table, or all if n is null.
--
-- Locks:  those rows (SKIP LOCKED).
-- Notes:  drop_queue deletes subscriptions and dedup keys itself, before it locks jobs.
create or replace function _delete_queue_rows(queue_id bigint, n integer)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  first_lane constant bigint := _first_lane(queue_id);
  last_lane constant bigint := _last_lane(queue_id);
begin
  delete from lane d where d.ctid = any (array(
    select x.ctid from lane x
    where x.id between first_lane and last_lane limit n for update skip locked));
  delete from group_cursor d where d.ctid = any (array(
    select x.ctid from group_cursor x
    where x.lane_id between first_lane and last_lane limit n for update skip locked));
  delete from group_sweep d where d.ctid = any (array(
    select x.ctid from group_sweep x where x.queue_id = queue_id limit n for update skip locked));
  delete from mark d where d.ctid = any (array(
    select x.ctid from mark x
    where x.lane_id between first_lane and last_lane limit n for update skip locked));
  delete from mark d where d.ctid = any (array(
    select x.ctid from mark x where x.lane_id = _key_cursor_id(queue_id)
    limit n for update skip locked));
  delete from mark d where d.ctid = any (array(
    select x.ctid from mark x
    where x.lane_id between _recovery_cursor_id(first_lane) and _recovery_cursor_id(last_lane)
    limit n for update skip locked));
  delete from passed_producer d where d.ctid = any (array(
    select x.ctid from passed_producer x
    where x.lane_id between first_lane and last_lane limit n for update skip locked));
  delete from queue_option d where d.ctid = any (array(
    select x.ctid from queue_option x where x.queue_id = queue_id limit n for update skip locked));
  delete from queue_pause d where d.ctid = any (array(
    select x.ctid from queue_pause x where x.queue_id = queue_id for update skip locked));
  delete from custom_lease d where d.ctid = any (array(
    select x.ctid from custom_lease x where x.queue_id = queue_id limit n for update skip locked));
  delete from throttle d where d.ctid = any (array(
    select x.ctid from throttle x where x.queue_id = queue_id limit n for update skip locked));
  delete from group_setting d where d.ctid = any (array(
    select x.ctid from group_setting x
    where x.queue_id = queue_id limit n for update skip locked));
  delete from group_throttle d where d.ctid = any (array(
    select x.ctid from group_throttle x
    where x.queue_id = queue_id limit n for update skip locked));
  delete from postponed_job d where d.ctid = any (array(
    select x.ctid from postponed_job x
    where x.queue_id = queue_id limit n for update skip locked));
  delete from imported_job d where d.ctid = any (array(
    select x.ctid from imported_job x where x.queue_id = queue_id limit n for update skip locked));
  delete from passed_over d where d.ctid = any (array(
    select x.ctid from passed_over x where x.queue_id = queue_id limit n for update skip locked));
end
$$;
