-- _release_suspects: releases the newly claimed suspects that a worker may not hold, and returns
-- their ids.
--
-- Locks:  tries an advisory lock on the worker label, held until the transaction ends; the jobs'
--         rows of suspect, and those of the worker's ended jobs (SKIP LOCKED); as release_many.
-- Notes:  Filtering after the claim costs other claims nothing, and moves the released jobs away
--         from the lane's head.
create or replace function _release_suspects(job_ids bigint[], worker text)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  any_max_held constant integer := _max_integer();
  clock constant timestamptz := _now();
  held bigint;
  max_held integer := 0;
  claimed record;
  in_group integer;
  ids bigint[];
  tokens bigint[];
  groups text[];
  delays interval[];
begin
  if not exists (select from suspect s where s.job_id = any (job_ids)) then
    return array[]::bigint[];
  end if;
  -- A concurrent claim under this label would make the count wrong. In that case `held` stays null,
  -- and all suspects are released.
  if pg_try_advisory_xact_lock(hashtextextended(worker, 'suspect'::regclass::bigint)) then
    -- Otherwise each claim would read every suspect that the worker has completed.
    delete from suspect s
    where s.job_id = any (array(
      select e.job_id
      from suspect e
      where e.holder = _release_suspects.worker collate "C"
        and not exists (select from job j where j.id = e.job_id offset 0)
      for update skip locked));

    select count(*), min(s.max_held) into held, max_held
    from suspect s
    where s.holder = _release_suspects.worker collate "C"
      and s.job_id <> all (job_ids)
      and exists (
        select from job j
        where j.id = s.job_id and j.attempt = s.attempt and j.lease_until > clock
        offset 0);
  end if;

  for claimed in
    select j.id, j.token, j.group_key, s.max_held, s.since,
      j.group_key is not null
        and not (select * from _is_tenant(_queue_of(j.lane_id), j.group_key)) as in_sequence
    from job j
    left join lateral (
      select * from suspect i where i.job_id = j.id and i.attempt = j.attempt offset 0
    ) s on true
    where j.id = any (job_ids)
    order by case when j.group_key is null then j.lane_id end desc,
      _group_position(j), j.id
  loop
    -- The later jobs of a sequence are released with its suspect, which preserves their order.
    in_group := case when claimed.in_sequence
      then array_position(groups, claimed.group_key) end;
    continue when in_group is null and claimed.max_held is null;
    if in_group is null and held < least(max_held, claimed.max_held) then
      update suspect s set holder = _release_suspects.worker where s.job_id = claimed.id;
      held := held + 1;
      max_held := least(max_held, claimed.max_held);
    else
      ids := ids || claimed.id;
      tokens := tokens || claimed.token;
      groups := groups || claimed.group_key;
      delays := delays || coalesce(delays[in_group], _suspect_delay(clock - claimed.since));
    end if;
  end loop;
  if ids is null then
    return array[]::bigint[];
  end if;
  -- These leases reach no handler, so their release must not interrupt a series of crashes.
  perform _carry_crash_count(u.id, u.token) from unnest(ids, tokens) u (id, token);
  -- Tells the claim to continue. A worker that is full, or was not counted, may hold no suspect.
  perform _set_suspect_threshold(
    case when held is null or held >= max_held then any_max_held else held::integer end);
  return array(
    select r.job_id from release_many(ids, tokens, delays) r
    where r.outcome in ('released', 'cancelled'));
end
$$;
