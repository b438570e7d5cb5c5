-- _first_job_is_locked: returns whether another transaction has locked the job that a group must
-- start next.
--
-- Locks:  tries the job's row. If that succeeds, the lock is held until the transaction ends.
create or replace function _first_job_is_locked(
  queue_id bigint,
  key text,
  tail timestamptz,
  clock timestamptz
)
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
  first record;
begin
  select l.id, l.xmax into first
  from (
    (
      select j.id, j.xmax, true as holds_slot, coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = _turn_holds_slot()
        and j.run_at between tail and clock
        and j.lease_until is null
      order by j.run_at
      limit _holder_lookahead()
    )
    union all
    select x.id, x.xmax, false, x.due
    from (values (_turn_queued(), tail), (_turn_unparked(), '-infinity'),
      (_turn_parked_group(), '-infinity')) state (turn, since)
    cross join lateral (
      select j.id, j.xmax, coalesce(j.resume_at, j.run_at) as due
      from job j
      where _queue_of(j.lane_id) = queue_id
        and j.group_key = key
        and j.turn = state.turn
        and j.turn <> _turn_holds_slot()
        and coalesce(j.resume_at, j.run_at) between state.since and clock
        and (j.run_at <= clock or j.turn = _turn_parked_group())
      order by coalesce(j.resume_at, j.run_at), j.id
      limit 1
    ) x
  ) l
  order by l.holds_slot desc, l.due, l.id
  limit 1;
  -- A row whose xmax is 0 has never been locked, so the usual call locks nothing.
  if not found or first.xmax = '0'::xid then
    return false;
  end if;
  perform from job j where j.id = first.id for update skip locked;
  return not found;
end
$$;
