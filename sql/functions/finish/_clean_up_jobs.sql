-- _clean_up_jobs: updates the links, dedup keys and groups of jobs that were just deleted.
--
-- Locks:  as _delete_links, _record_link_outcome, _pass_to_predecessor and
--         _release_keys_and_slots.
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
declare
  predecessors bigint[];
begin
  -- A job that ends without an ack may still have waited for its predecessor.
  if outcome <> 'acked' and items is not null then
    predecessors := array(
      select case when e.dedup_key is not null
        then _predecessor_of(e.job_id, e.queue_id, e.dedup_key) end
      from unnest(items) e);
  end if;
  -- linked_ids has only jobs that cannot return, because a redrive or restore needs the links.
  if linked_ids is not null then
    perform _delete_links(linked_ids);
  end if;
  -- This can wait for a producer, so it comes before any dedup row is locked.
  if ids is not null then
    perform _record_link_outcome(ids, outcome, results, errors);
  end if;
  if items is not null then
    if num_nonnulls(variadic predecessors) > 0 then
      perform _pass_to_predecessor(items[p.i], p.id, outcome = 'cancelled')
      from unnest(predecessors) with ordinality p (id, i)
      where p.id is not null;
    end if;
    perform _release_keys_and_slots(items, outcome = 'cancelled');
  end if;
end
$$;
