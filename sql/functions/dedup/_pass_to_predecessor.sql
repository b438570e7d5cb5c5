-- _pass_to_predecessor: passes the dedup key, or the successor, of a job that has ended before its
-- predecessor to that predecessor, so that later requests still wait for it.
--
-- Locks:  the key's row (SKIP LOCKED, as in _release_keys).
-- Notes:  An open window stays with its job, unless that job was cancelled (undone).
create or replace function _pass_to_predecessor(
  item loose_end,
  predecessor_id bigint,
  undone boolean
)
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
begin
  -- The claim that evaluates the successor parks it again.
  insert into link (job_id, on_id, child, result)
  select l.job_id, predecessor_id, false, l.result
  from link l
  where l.on_id = item.job_id and l.on_id > 0 and _is_predecessor_link(l.child, l.result)
  on conflict do nothing;

  update dedup d
  set job_id = predecessor_id, until = null
  where d.ctid = (
    select k.ctid
    from dedup k
    where k.ctid = (select r.row_id from _key_row(item.queue_id, item.dedup_key) r)
      and k.job_id = item.job_id
      and (undone or k.until is null or k.until <= clock)
    for update skip locked);
end
$$;
