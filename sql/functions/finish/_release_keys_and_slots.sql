-- _release_keys_and_slots: releases the dedup keys and group slots of deleted jobs.
--
-- Locks:  as _release_keys and _unpark_group_jobs.
-- Raises: nothing.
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
    perform _unpark_group_jobs(items);
  end if;
end
$$;
