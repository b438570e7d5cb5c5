-- _release_keys_and_slots: releases the dedup keys and group slots of deleted jobs, and notifies
-- the idle consumers of queues with max_running.
--
-- Locks:  as _release_keys, _unpark_group_jobs and _notify_if_idle.
-- Notes:  `undone` means that the jobs were cancelled, which also ends their dedup windows.
create or replace function _release_keys_and_slots(items loose_end[], undone boolean default false)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if exists (select from unnest(items) e where e.dedup_key is not null) then
    perform _release_keys(items, undone);
  end if;
  if exists (select from unnest(items) e where e.awaited) then
    if exists (select from unnest(items) e where e.group_key is not null) then
      perform _unpark_group_jobs(items);
    end if;
    perform _notify_if_idle(e.queue_id)
    from (select distinct i.queue_id from unnest(items) i where i.awaited) e
    where (select q.max_running is not null from queue q where q.id = e.queue_id and q.current);
  end if;
end
$$;
