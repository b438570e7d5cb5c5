-- _finish_links: tells those that wait for finished jobs how these have ended. Answers the jobs, but for
-- acked ones that have unfinished children: they go on.
--
-- Locks:  as _requeue_parents, _delete_links and _record_link_outcome.
-- Raises: nothing.
-- Notes:  results as in _finish_jobs. Most children have none themselves, and wait for nobody.
create or replace function _finish_links(ended job[], outcome text, ids bigint[], results jsonb[])
returns job[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  unmarked constant bigint[] := _pending_link_flags();
  waited constant bigint[] := array(
    select e.id from unnest(ended) e where e.linked or e.id = any (unmarked));
  gone bigint[];
  said jsonb[];
begin
  if cardinality(waited) > 0 then
    if outcome = 'acked' then
      ended := _requeue_parents(ended);
    end if;
    perform _delete_links(array(select e.id from unnest(ended) e intersect select unnest(waited)));
  end if;
  select array_agg(e.id order by e.id), array_agg(results[width_bucket(e.id, ids)] order by e.id)
  into gone, said
  from unnest(ended) e;
  perform _record_link_outcome(gone, outcome, said);
  return ended;
end
$$;

comment on function _finish_links is
  'Tells who waits for finished jobs; answers those that have ended. Private.';
