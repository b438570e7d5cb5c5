-- _reenter_job: returns a stored job in the state in which it enters its queue again. `entry` is
-- redrive, restore or import. The caller inserts the job.
--
-- Notes:  This function decides what each entry resets. A column that it does not name is kept.
--         `earliest` is the lowest run_at that the lane's watermarks allow. `expires_in` is that
--         of the queue version in the job's `settings`; an import does not need it.
--         A bulk call runs this function for each job, so it reads no table. Where attempts
--         restart, the caller also calls _reset_side_rows, once for all its jobs.
--
--                      redrive        restore        import            replace
--         attempts     restart        restart        kept              restart
--         started      kept           no             kept              at its position
--         due          now            kept           kept              by the new call
--         group order  kept           last           kept              by the new call
--         expiry       restarts       restarts       kept              by the new call
--         dedup key    dropped        kept           kept              kept
--         steps        kept           kept           kept              deleted (_reset_steps)
--         retry state  deleted        deleted        kept              deleted
--
--         A job that died only because of its parent has the entry "redrive with parent". It keeps
--         a delay that has not passed, unless that is the backoff of a failed attempt.
--         A move is an import. A replacement takes most columns from the new call, so only its side
--         rows are reset.
--         A redriven or restored job never gets a lower token, so a worker with an old lease is
--         fenced out. An imported job has a new id, so its token only shows whether it has started.
--         An import releases a lease and refunds its attempt, unless the export marks the lease as
--         expired. A sweep then recovers that lease like any other.
create or replace function _reenter_job(
  stored job,
  entry text,
  earliest timestamptz,
  expires_in interval default null
)
returns job
language plpgsql
volatile
set search_path from current
as $$
declare
  grouped constant boolean := stored.group_key is not null;
begin
  case entry
    when 'redrive', 'redrive with parent' then
      if entry = 'redrive with parent' and stored.attempt = 0 and stored.run_at > earliest then
        stored.turn := case when grouped then _turn_queued()::smallint end;
      else
        stored.resume_at := case when grouped then least(stored.run_at, earliest) end;
        stored.run_at := earliest;
        stored.turn := case when grouped then _turn_unparked()::smallint end;
        stored.awaited := grouped;
      end if;
      stored.dedup_key := null;
      stored.redrives := coalesce(stored.redrives, 0) + 1;
    when 'restore' then
      stored.run_at := greatest(stored.run_at, earliest);
      stored.turn := case when grouped then _turn_queued()::smallint end;
      stored.token := _set_started(stored.token, false);
    when 'import' then
      stored.token := _set_started(0, _has_started(stored.token));
      if stored.turn is not null and stored.lease_until is not null then
        stored.turn := _turn_holds_slot()::smallint;
      end if;
      if _expired_at_export(stored.lease_until, stored.enqueued_at) then
        stored.lease_until := _now();
      else
        stored.attempt := stored.attempt - num_nonnulls(stored.lease_until);
        stored.lease_until := null;
        stored.worker := null;
      end if;
      if stored.turn is not null and stored.run_at < earliest then
        stored.resume_at := _group_position(stored);
        stored.turn := case stored.turn when _turn_queued() then _turn_unparked()::smallint
          else stored.turn end;
        stored.awaited := true;
      end if;
      stored.run_at := greatest(stored.run_at, earliest);
      return stored;
  end case;

  stored.attempt := 0;
  stored.worker := null;
  stored.progress := null;
  stored.tree_id := null;
  stored.expires_at := stored.run_at + coalesce(stored.expires_in, expires_in);
  return stored;
end
$$;
