-- _forward_steps: passes the steps, waits and signals of a deleted job to its dead letter
-- (shift 1), or those of a dead letter to its replay (shift -1).
--
-- Locks:  the rows without sweep_at, which no sweep locks while their job is stored.
-- Raises: the warning 01JQ1 above READ COMMITTED, where it cannot see a signal committed after the
--         snapshot. A signal does not change the job's row, so PostgreSQL reports no conflict.
-- Notes:  Those rows are moved, which does not rewrite their values. The others are copied, because
--         moving them could wait for a sweep.
--         A replay also gets the signals that were sent to the dead letter, unless a wait of the
--         dead letter has taken them or the dead job had one with the same name.
create or replace function _forward_steps(old_id bigint, new_id bigint, shift integer)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into step_failure (
    job_id, failed_at, sweep_at, depth, attempts, max_attempts, is_final, is_followed, name,
    exception, message, data)
  select new_id, f.failed_at, _now(), f.depth + shift, f.attempts, f.max_attempts, f.is_final,
    f.is_followed, f.name, f.exception, f.message, f.data
  from step_failure f
  where f.job_id = old_id and f.depth + shift >= 0
  on conflict do nothing;
  if not exists (select from job_step s where s.job_id = old_id) then
    return;
  elsif not _is_read_committed() then
    raise warning 'signals sent to job % since this transaction began are not passed to job %',
      old_id, new_id
      using errcode = '01JQ1', hint = 'Create and replay dead letters at READ COMMITTED.';
  end if;
  update job_step s
  set job_id = new_id, depth = s.depth + shift
  where s.job_id = old_id and s.depth + shift >= 0 and s.sweep_at is null;
  update job_wait w
  set job_id = new_id, depth = w.depth + shift
  where w.job_id = old_id and w.depth + shift >= 0;
  insert into job_step (
    job_id, created_at, sweep_at, deadline, ended_at, bytes, depth, is_signal, name, signal,
    outcome, value)
  select new_id, s.created_at, _now(), s.deadline, s.ended_at, s.bytes,
    greatest(s.depth + shift, 0), s.is_signal, s.name, s.signal, s.outcome, s.value
  from job_step s
  where s.job_id = old_id and (s.depth + shift >= 0 or s.is_signal and s.outcome is null)
  order by s.depth desc
  on conflict do nothing;
end
$$;
