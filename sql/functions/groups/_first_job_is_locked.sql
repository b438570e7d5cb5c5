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
  select j.id, j.xmax into first
  from job j
  where j.ctid = (
    select l.ctid
    from (
      (
        select h.ctid, h.id, true as holds_slot, h.group_position
        from _holders_in_group(queue_id, key, tail) h
        where h.run_at <= clock and h.lease_until is null
        order by h.run_at
        limit _holder_lookahead()
      )
      union all
      select x.ctid, x.id, false, x.group_position
      from (values (_turn_queued()), (_turn_unparked()), (_turn_parked_group())) state (turn)
      cross join lateral (
        select * from _waiting_in_group(queue_id, key, state.turn, tail, clock) w
        where w.run_at <= clock or state.turn = _turn_parked_group()
        limit 1
      ) x
    ) l
    order by l.holds_slot desc, l.group_position, l.id
    limit 1);
  -- A row whose xmax is 0 has never been locked, so the usual call locks nothing.
  if not found or first.xmax = '0'::xid then
    return false;
  end if;
  perform from job j where j.id = first.id for update skip locked;
  return not found;
end
$$;
