-- _lost_race: finds out cheaply whether another session has left a claim nothing to do. It returns
-- `empty` if no job is due, `locked` if another transaction has locked the only due job, and null
-- if the claim must run.
--
-- Locks:  as _is_maintained_by_others; the only due job (SKIP LOCKED), which the claim then takes.
-- Notes:  Call it if _claim_must_maintain. All idle consumers wake for each job, and all but one
--         find nothing. The stages of _run_claim would cost each of them several times as much.
create or replace function _lost_race(target queue)
returns text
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
  candidate record;
  due_job bigint;
begin
  -- A pause or a limit would decide when the consumer should claim again.
  if target.paused or coalesce(target.max_running, target.rate_limit) is not null then
    return null;
  end if;
  if not _is_maintained_by_others(target.id) then
    return null;
  end if;

  for candidate in
    select due.id, l.ordered or _lane_has_side_rows(l) as may_unpark
    from lane l
    left join _watermark(l.id) m on m.head <= clock
    left join lateral (
      select j.id from _due_in_lane(l.id, m.head, m.head_id, clock) j
      where j.lease_until is null
      limit 2
    ) due on true
    where l.id between _first_lane(target.id) and _last_lane(target.id)
  loop
    -- With groups or dependencies, the claim itself can make jobs ready. Of two due jobs, one is
    -- probably still free.
    if candidate.may_unpark or (due_job is not null and candidate.id <> due_job) then
      return null;
    end if;
    due_job := coalesce(candidate.id, due_job);
  end loop;
  if due_job is null then
    return 'empty';
  end if;

  perform from job j where j.id = due_job and j.lease_until is null for update skip locked;
  return case when not found then 'locked' end;
end
$$;
