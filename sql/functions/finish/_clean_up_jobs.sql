-- _clean_up_jobs: updates the links, dedup keys and groups of jobs that were just deleted.
--
-- Locks:  as _delete_links, _record_link_outcome and _release_keys_and_slots.
-- Raises: nothing.
-- Notes:  Call it in a statement after the DELETE, so that it sees jobs parked by a transaction
--         that the DELETE waited for. outcome is acked, dead or cancelled. results and errors
--         parallel ids, which must ascend. items come from _cleanup_item.
create or replace function _clean_up_jobs(
  outcome text,
  items loose_end[],
  linked_ids bigint[],
  ids bigint[],
  results jsonb[] default null,
  errors text[] default null
)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  -- linked_ids has only jobs that cannot be redriven, because a redrive needs the links.
  if linked_ids is not null then
    perform _delete_links(linked_ids);
  end if;
  -- This can wait for a producer, so it comes before any dedup row is locked.
  if ids is not null then
    perform _record_link_outcome(ids, outcome, results, errors);
  end if;
  if items is not null then
    perform _release_keys_and_slots(items, outcome = 'cancelled');
  end if;
end
$$;
