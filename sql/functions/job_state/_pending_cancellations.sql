-- _pending_cancellations: if on_dead will cancel a live job as soon as claims reach it, returns its
-- id and those of its unfinished prerequisites, which are cancelled first. Otherwise returns null.
--
-- Notes:  Each of these jobs must be cancelled by a failed prerequisite or by another of them. A
--         prerequisite that can still run postpones on_dead, and a redrive may come first.
--         No claim reaches a held or suspended job. The search reads at most 100 jobs and 1,000
--         links of each.
create or replace function _pending_cancellations(job_id bigint)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[] := array[job_id];
  member record;
begin
  for i in 1..100 loop
    select array_agg(k.on_id) filter (where k.is_live) as unfinished,
      count(*) <= 1000 and bool_or(
        (k.is_live or k.outcome <> 'acked')
          and coalesce(j.on_dead in ('cancel', 'declared'), not k.child)
          and not _is_predecessor_link(k.child, k.result)
      ) as will_cancel
    into member
    from job j
    cross join lateral (
      select l.on_id, l.child, l.outcome, l.result,
        l.outcome is null and exists (select from job o where o.id = l.on_id offset 0) as is_live
      from link l
      where l.job_id = j.id
      limit 1001
    ) k
    where j.id = ids[i] and j.lease_until is null and (j.run_at < 'infinity' or _is_parked(j.turn));
    exit when member.will_cancel is not true;
    ids := ids || array(select unnest(member.unfinished) except select unnest(ids));
    if i = cardinality(ids) then
      return ids;
    end if;
  end loop;
  return null;
end
$$;
