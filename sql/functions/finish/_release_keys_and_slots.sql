-- _release_keys_and_slots: does what removed jobs have left: frees their dedup keys, and lets those be looked at
-- that waited for them.
--
-- Locks:  rows of dedup, as _release_keys; as _unpark_group_jobs.
-- Raises: nothing.
-- Notes:  Whatever removes jobs calls it, in a statement after the one that has removed them.
--         Claims decide who runs, so it does no harm if somebody is looked at too early. undone:
--         the jobs were taken away, and are neither done nor dead.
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

comment on function _release_keys_and_slots is
  'Frees dedup keys of removed jobs and wakes what waited for them. Private.';
