-- _maintain_for_claim: runs the bounded maintenance of one queue, and returns whether the claim
-- may proceed.
--
-- Locks:  as _run_maintenance_steps.
-- Notes:  Call it if _claim_must_maintain. _set_next_maintenance needs extra_float_digits.
create or replace function _maintain_for_claim(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set extra_float_digits = 1
as $$
declare
  clock constant double precision := date_part('epoch', _now());
  -- A session's first call in each second sweeps.
  sweep_due constant boolean := not _sweep_is_done(queue_id, clock);
  ended_at double precision;
  lanes_idle boolean;
  outcome text := 'finished';
begin
  -- The lanes are idle if none can be removed, needs a new watermark or has a due job.
  select count(*) <= 1 + _max_drained_lanes() and not bool_or(
    (m.busy or (m.tail, m.tail_id) < (m.head, m.head_id)) is true or exists (
      select from _due_in_lane(l.id, m.tail, m.tail_id, to_timestamp(clock))))
  into lanes_idle
  from lane l
  left join _watermark(l.id) m on m.head <= to_timestamp(clock)
  where l.id between _first_lane(queue_id) and _last_lane(queue_id);
  if sweep_due or not lanes_idle then
    outcome := _run_maintenance_steps(queue_id, sweep_due, lanes_idle);
  end if;

  ended_at := date_part('epoch', _now());
  case outcome
    when 'sweep locked' then
      -- Maintenance stays due, because the session that sweeps may roll back.
      null;
    when 'pausing' then
      -- The pause keeps its end.
      null;
    when 'head behind' then
      -- A claim that starts within a run of expired jobs would read the rest of the run.
      perform _set_next_maintenance(queue_id, -clock);
      return false;
    when 'unfinished' then
      -- A consumer with ready jobs thus spends a fifth of its time on maintenance.
      perform _set_next_maintenance(
        queue_id, -(ended_at + least(4 * (ended_at - clock), _max_maintenance_pause())));
    when 'finished' then
      -- A single consumer needs time to work between long sweeps.
      perform _set_next_maintenance(queue_id, _maintenance_interval()
        + case when ended_at > clock + _maintenance_interval() / 2 then ended_at else clock end);
  end case;
  return true;
end
$$;
