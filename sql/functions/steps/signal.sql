-- signal: stores a named value for a job, and wakes the job if it waits for that name.
--
-- Locks:  the row of the live or dead job FOR KEY SHARE; as _insert_step and _wake_job.
-- Raises: 22023 for a null job_id or an invalid name; as _insert_step.
-- Notes:  The lock excludes wait_for, claims and whatever deletes the job, but not heartbeats or
--         steps. The loop retries if the job moves between the tables or is replaced.
--         An expired job cannot run, so it only keeps the signal for a redrive. A dead letter
--         keeps its job's signal for a replay.
create or replace function signal(job_id bigint, name text, value jsonb default null)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  live boolean;
  stored_id bigint;
  outcome text;
begin
  if _is_open_to_public() then
    perform _check_caller('signal');
  end if;
  perform _check_not_null('job_id', job_id);
  perform _check_step_name('name', name);
  perform _apply_job_replacement(job_id);
  loop
    select (j.expires_at <= _now()) is not true into live
    -- test point: signal lock
    from job j where j.id = job_id for key share;
    exit when found;
    perform from dead_job d where d.id = job_id for key share;
    exit when found;
    stored_id := coalesce(
      (select j.id from job j where j.id = job_id),
      (select d.id from dead_job d where d.id = job_id),
      _letter_of(job_id));
    if stored_id is null then
      return 'gone';
    elsif stored_id <> job_id then
      outcome := signal(stored_id, name, value);
      if outcome <> 'gone' then
        return outcome;
      end if;
    end if;
  end loop;

  if not _insert_step(job_id, true, name, coalesce(value, 'null')) then
    return 'duplicate';
  elsif live and exists (
    select from _open_waits(job_id) w where name collate "C" = any (w.signals) and not w.abandoned)
  then
    perform _wake_job(job_id);
    return 'delivered';
  end if;
  return 'stored';
end
$$;

comment on function signal is $comment$
Sends a named JSON value to a job, in the caller's transaction.

Returns one of these outcomes:

* `delivered`: the job was waiting for this name, and is now ready.
* `stored`: a later wait will find the signal. `explain_signal` says whether it came too late.
* `duplicate`: the job already has a signal with this name, whose value is kept.
* `gone`: the job is neither live nor dead.

Until the transaction ends, the job cannot be claimed or finished. A job has at most 1000 signals,
with 16 MiB in all.

Arguments:
  job_id: A live or dead job. If it has gone to a dead-letter queue, its dead letter gets the
    signal.
  name: The name of the signal, 1 to 200 bytes.
  value: Any JSON value of up to 1 MiB. Null is stored as JSON null.

Errors: 22023, JQ007, JQ008.

Example:
  select pgq_sql.signal(job_id => 2, name => 'approved', value => '{"by": "ada"}');
  -- stored
$comment$;
