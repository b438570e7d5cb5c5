-- _undo_crash: gives a job the state that it would have if its latest expired lease had been
-- exempt when it was recovered. `crash` is the row that counts that lease.
--
-- Locks:  that row, and the job's row of suspect. The caller has locked the job.
-- Notes:  _record_stopped_attempts and _record_suspects define that state.
create or replace function _undo_crash(crash crash_count)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  remaining constant integer := crash.crashes - 1;
begin
  insert into stopped_attempt (job_id, number)
  select e.job_id, e.number from job_error e where e.job_id = crash.job_id
  order by e.number desc limit 1
  on conflict do nothing;
  if not found then
    return;  -- The lease is already exempt, so the row counts only earlier crashes.
  end if;

  if remaining = 0 then
    delete from crash_count c where c.job_id = crash.job_id and c.token = crash.token;
    -- As in _record_reported_failures, but the job may have begun another attempt.
    insert into suspect (job_id, attempt, max_held, since)
    values (crash.job_id, crash.attempt, _max_integer(), _now())
    on conflict (job_id) do update
    set attempt = excluded.attempt, max_held = excluded.max_held, holder = null;
    return;
  end if;
  update crash_count c set crashes = remaining
  where c.job_id = crash.job_id and c.token = crash.token;
  if remaining = 1 then
    delete from suspect s where s.job_id = crash.job_id;
  elsif remaining < _crashes_until_isolated() then
    update suspect s set max_held = 4 where s.job_id = crash.job_id;
  end if;
end
$$;
