-- _postpone_suspects: postpones the suspects that precede a queue's next n other jobs and that a
-- worker may not hold, and returns whether another claim may find a job.
--
-- Locks:  the postponed rows (SKIP LOCKED); as _register_job_lanes and _free_tenant_slots.
-- Notes:  The worker may hold only suspects whose max_held exceeds `held`. The effect is that of a
--         claim and a release.
create or replace function _postpone_suspects(queue_id bigint, n integer, held integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_scanned constant integer := 1000;
  clock constant timestamptz := _now();
  ready record;
  scanned integer := 0;
  others integer := 0;
  ids bigint[] := array[]::bigint[];
  groups text[] := array[]::text[];
  delays interval[] := array[]::interval[];
  in_front integer;
  ctids tid[] := array[]::tid[];
  stamp timestamptz;
begin
  for ready in
    select r.ctid, r.id, r.group_key, s.since
    from _lane_heads(queue_id, clock) l
    cross join _due_in_lane(l.id, l.head, l.head_id, clock) r
    left join lateral (
      select i.since
      from suspect i
      where i.job_id = r.id
        and i.attempt = r.attempt + 1
        and i.max_held <= held
        and (r.turn is null or r.turn = _turn_holds_slot())
      offset 0
    ) s on true
    where r.ready
  loop
    if ready.since is not null then
      ctids := ctids || ready.ctid;
      ids := ids || ready.id;
      delays := delays || coalesce(
        case when ready.group_key is not null
          then delays[array_position(groups, ready.group_key)] end,
        _suspect_delay(clock - ready.since));
      groups := groups || ready.group_key;
    else
      in_front := cardinality(ids);
      -- A grouped suspect keeps its slot, so the later jobs of its group still wait for it.
      others := others + case when ready.group_key = any (groups) then 0 else 1 end;
    end if;
    scanned := scanned + 1;
    exit when others >= n or scanned = max_scanned;
  end loop;
  -- Suspects that precede no other job stay ready for other workers, unless they fill the scan.
  if scanned = max_scanned then
    in_front := cardinality(ids);
  end if;

  if in_front > 0 then
    ctids := _try_lock_ready(ctids[1:in_front], in_front, clock);
    stamp := _register_job_lanes(ids[1:in_front]);
    update job j
    set run_at = stamp + delays[array_position(ids, j.id)],
      resume_at = case when j.group_key is not null then _group_position(j) end
    where j.ctid = any (ctids);
    if found then
      perform _free_tenant_slots(ids[1:in_front]);
      perform _record_progress(queue_id);
    end if;
  end if;
  return in_front is not null;
end
$$;
