-- _link_dead_letter: ensures that a dead letter's error history has an entry of the job that died.
--
-- Locks:  none; the dead letter is new.
-- Notes:  get_result and _successor find the dead letter through that entry, and _replayed_id the
--         job. A job that expired or lost its parent may never have failed. Trims the history as
--         _record_errors does.
create or replace function _link_dead_letter(old_id bigint, letter_id bigint, reason text)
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
  latest bigint;
begin
  select coalesce(max(e.number), 0) + 1 into latest
  from job_error e
  where e.job_id = letter_id
  having bool_or(e.failed_job_id = old_id) is not true;
  if found then
    delete from job_error e where e.job_id = letter_id and e.number = latest - 19 and latest > 20;
    insert into job_error (job_id, number, failed_job_id, failed_at, sweep_at, error)
    values (letter_id, latest, old_id, _now(),
      case when latest = 1 then _now() + interval '1 minute' end, reason);
  end if;
end
$$;
