-- _recheck_groups: wakes and unparks the jobs of groups whose rows the caller has just deleted from
-- passed_over. Returns the number of jobs that it unparked.
--
-- Locks:  tests the queue's parking lock; as _wake_postponed_jobs and _unpark_group_jobs.
-- Notes:  An open change of limits may have missed the jobs of these groups. Until it ends, each
--         group is therefore recorded again, and continues as far as the committed limits allow.
--         A change that takes the lock after the test sees the jobs itself.
create or replace function _recheck_groups(queue_id bigint, keys text[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  changing constant boolean := not _lock_is_shareable(_group_limits_lock_key(queue_id));
  clock constant timestamptz := _now();
  groups constant text[] := array(select distinct k.key from unnest(keys) k (key));
  target queue;
begin
  select * into target from queue q where q.id = _recheck_groups.queue_id and q.current;
  if not found then
    return 0::bigint;
  end if;
  perform _wake_postponed_jobs(target.id, g.key, (
    select coalesce(l.held_until, clock) from _group_limits(target, g.key, clock) l))
  from unnest(groups) g (key)
  where exists (
    select from postponed_job p
    where p.queue_id = target.id and p.group_key = g.key and p.run_at > clock
    offset 0);
  if changing then
    insert into passed_over (queue_id, group_key) select target.id, unnest(groups);
    keys := array(select g.key from unnest(groups) g (key) where _free_slots(target, g.key) > 0);
  end if;
  return _unpark_group_jobs(array(select _slot_item(target.id, k.key) from unnest(keys) k (key)));
end
$$;
