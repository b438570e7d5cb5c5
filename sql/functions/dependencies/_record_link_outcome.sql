-- _record_link_outcome: records the outcome of ended jobs in their links and unparks dependents.
-- ids must ascend; results and errors parallel ids.
--
-- Locks:  the link rows; as _unpark_dependents. For failures, briefly tries _link_lock_key.
create or replace function _record_link_outcome(
  ids bigint[],
  outcome text,
  results jsonb[] default null,
  errors text[] default null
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
#variable_conflict use_column
declare
  any_affected boolean;
begin
  with recorded as (
    update link l
    set outcome = _record_link_outcome.outcome,
      result = results[width_bucket(l.on_id, (select ids))],
      error = case
        when _record_link_outcome.outcome = 'cancelled' and l.child
          and l.job_id = ids[width_bucket(l.job_id, (select ids))] then _with_parent_mark()
        else left(errors[width_bucket(l.on_id, (select ids))], 8192) end
    where l.on_id = any (ids)
      and l.on_id > 0
      -- For a dependency that has ended, a missing outcome means success. An ack therefore never
      -- waits for a producer that is replacing a dependent.
      and (l.child or _record_link_outcome.outcome <> 'acked')
      and not _is_predecessor_link(l.child, l.result)
    returning l.job_id
  ), dependents as (
    select n.job_id from recorded n
    union all
    select l.job_id from link l where l.on_id = any (ids) and l.on_id > 0 and not l.child
  )
  select true into any_affected
  from dependents w
  cross join lateral (
    select from job j
    where j.id = w.job_id
      -- A dependent that is parked on some other job is left alone.
      and (j.waits_for = ids[width_bucket(j.waits_for, (select ids))]
        or j.run_at < 'infinity' and j.lease_until is null)
    offset 0
  ) j
  limit 1;
  if any_affected then
    perform _unpark_dependents(ids);
  end if;

  -- A producer that this transaction cannot see may depend on a failed job. The failure is then
  -- also recorded in a tombstone, which _flag_linked reads when that producer commits. At READ
  -- COMMITTED, a free link lock shows that there is no such producer.
  if _record_link_outcome.outcome <> 'acked'
    and not (_is_read_committed()
      and pg_try_advisory_lock(_link_lock_key()) and pg_advisory_unlock(_link_lock_key()))
  then
    insert into link (job_id, on_id, child, outcome, error)
    select _tombstone(), u.id, false, _record_link_outcome.outcome, left(errors[u.idx], 8192)
    from unnest(ids) with ordinality u (id, idx)
    on conflict do nothing;
  end if;
end
$$;
