-- _scan_by_run_time: scans a queue in claim order until it has enough candidates for n jobs.
--
-- Locks:  tries the locks of up to n groups that can start a job, and at most _max_groups_per_scan
--         in all, held until the transaction ends; as _group_may_start.
-- Notes:  Returns the ungrouped jobs (free), the locked groups, how many jobs each group can
--         contribute (shares), and the unevaluated jobs. `skipped_jobs` counts the jobs of groups
--         that it could not use. `reached_target` means that it stopped at the wanted number of
--         jobs or groups. `together` is set for claim_group.
--         If the queue has group limits (`limited`), a group's share is at most its `cap`.
create or replace function _scan_by_run_time(
  target queue,
  n integer,
  together boolean,
  round integer,
  limited boolean,
  write_limit bigint,
  out free bigint[],
  out groups text[],
  out shares integer[],
  out unevaluated bigint[],
  out skipped_jobs integer,
  out reached_target boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- The later rounds read past the jobs that the claim has not parked. That costs a tenth as much.
  lookahead constant integer := case when round = 1 then 5000 else 10000 end;
  lookahead_if_held constant integer := 1000;
  stopped_groups_per_round constant integer := 250;
  clock constant timestamptz := _now();
  -- Round 2 scans no further than round 1, because the competing claim has usually committed by
  -- then.
  further constant bigint := greatest(round - 2, 0)::bigint;
  wanted constant bigint := n + 100 * further * further;
  max_groups integer := case when together then 1 else least(n, _max_groups_per_scan()) end;
  max_scanned bigint := n::bigint + lookahead;
  max_stopped constant bigint := stopped_groups_per_round * (further + 1);
  ready record;
  keys bigint[] := array[]::bigint[];
  busy bigint[] := array[]::bigint[];
  idx integer;
  own queue;
  caps integer[];
  cap integer := target.group_limit;
  tail timestamptz;
  stopped integer := 0;
  found bigint := 0::bigint;
  scanned bigint := 0::bigint;
begin
  free := array[]::bigint[];
  groups := array[]::text[];
  shares := array[]::integer[];
  unevaluated := array[]::bigint[];
  skipped_jobs := 0;
  for ready in
    select j.id, j.group_key, _group_lock_key(target.id, j.group_key) as key,
      j.lease_until is not null as runs, j.unevaluated
    from _lane_heads(target.id, clock) l
    cross join _due_in_lane(l.id, l.head, l.head_id, clock) j
    where (j.expires_at is null or j.expires_at > clock)
      and (j.lease_until is null or j.group_key is not null and target.group_limit = 1)
  loop
    if ready.runs then
      if limited then
        continue when exists (
          select from group_setting s
          where s.queue_id = target.id and s.group_key = ready.group_key and s.group_limit > 1);
      end if;
      -- A running job occupies its group's only slot.
      busy := busy || ready.key;
      continue;
    end if;
    scanned := scanned + 1;
    if ready.unevaluated then
      unevaluated := unevaluated || ready.id;
    elsif ready.group_key is null then
      free := free || ready.id;
      found := found + 1;
    elsif together and further = 0 and cardinality(free) > 0 or ready.key = any (busy) then
      skipped_jobs := skipped_jobs + 1;
    else
      -- Groups are compared by lock key, which is cheaper than comparing text.
      idx := array_position(keys, ready.key);
      if limited then
        own := target;
        cap := caps[idx];
        -- Round 1 saves this lookup until it meets a group's second job.
        if cap is null and (idx is not null or round > 1) then
          select l.slots, least(l.slots, l.allowance) into own.group_limit, cap
          from _group_limits(target, ready.group_key, clock) l;
        end if;
      end if;
      -- A widened scan meets many groups, so it locks only those that can start a job.
      if idx is null and further > 0 and cap > 0 then
        tail := coalesce(tail, _queue_tail(target.id, clock));
        if not _group_may_start(coalesce(own, target), ready.group_key, tail, write_limit) then
          busy := busy || ready.key;
          stopped := stopped + 1;
          exit when stopped = max_stopped;
          continue;
        end if;
      end if;
      if idx is null and pg_try_advisory_xact_lock(ready.key) then
        keys := keys || ready.key;
        groups := groups || ready.group_key;
        shares := shares || 1;
        found := found + 1;
      elsif shares[idx] < cap then
        shares[idx] := shares[idx] + 1;
        found := found + 1;
      else
        -- The group has reached its limit, or another claim holds its lock.
        busy := busy || ready.key;
      end if;
      if limited then
        idx := array_position(keys, ready.key);
        if idx is not null and caps[idx] is null then
          caps[idx] := cap;
          -- A paused or exhausted group is locked so that the claim holds it, but yields no job.
          if cap = 0 then
            found := found - 1;
            max_groups := least(max_groups + 1, _max_groups_per_scan());
            max_scanned := n::bigint + lookahead_if_held;
          end if;
        end if;
      end if;
    end if;
    exit when found >= wanted
      or cardinality(groups) >= max_groups
      or scanned >= max_scanned;
  end loop;
  reached_target := found >= wanted or cardinality(groups) >= max_groups
    or stopped = max_stopped;
end
$$;
