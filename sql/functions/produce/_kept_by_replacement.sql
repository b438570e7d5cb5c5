-- _kept_by_replacement: returns the columns of a new job that depend on the job that it replaces:
-- enqueued_at, run_at, resume_at, expires_at, turn, token and keep_done.
--
-- Notes:  If keep_done is null, that of the request applies.
create or replace function _kept_by_replacement(
  replaced job,
  target queue,
  r job_request,
  clock timestamptz
)
returns job
language plpgsql
stable
set search_path from current
as $$
declare
  same_lane constant boolean := replaced.lane_id = _lane_id(target.id, r.priority);
  old_due constant timestamptz := coalesce(replaced.resume_at, replaced.run_at);
  due timestamptz;
  kept job;
begin
  kept.enqueued_at := clock;
  if r.dedup_mode = 'debounce' then
    -- dedup_max_wait counts from the first of the calls that no attempt has served.
    if replaced.attempt = 0 then
      kept.enqueued_at := replaced.enqueued_at;
    end if;
    -- The job is due at the end of the quiet period or at that deadline, whichever is earlier.
    due := least(
      clock + _fixed_interval(r.dedup_for), kept.enqueued_at + _fixed_interval(r.dedup_max_wait));
    if (due > clock) is not true then
      -- After the deadline, further calls must not keep moving a due job to the end of a backlog.
      due := least(clock, case when same_lane then old_due end);
    end if;
  elsif _keeps_position(replaced, r, clock) then
    -- The backoff belongs to the payload that has failed.
    due := case when _has_failed(replaced) then least(old_due, clock) else old_due end;
  else
    due := _run_time(clock, r.delay, r.run_at);
  end if;
  kept.expires_at := greatest(due, clock) + coalesce(r.expires_in, target.expires_in);

  kept.turn := case when r.group_key is not null then _turn_queued()::smallint end;
  if replaced.turn <> _turn_queued() then
    -- The job was parked or claimed, so the watermark may have passed its position. It needs a
    -- later run_at, and keeps its position in the group in resume_at.
    kept.run_at := greatest(due, clock);
    if r.group_key is not null then
      kept.resume_at := due;
      kept.turn := _turn_unparked();
    end if;
  elsif replaced.run_at = 'infinity' then
    -- A suspended job stays suspended.
    kept.run_at := replaced.run_at;
    kept.resume_at := due;
  else
    kept.run_at := due;
  end if;

  -- The token must not restart, or an earlier lease would become valid again.
  kept.token := replaced.token;
  -- A job that has started goes first in its group, which is right only at its old position.
  if r.group_key is not null and (r.group_key, due) is distinct from (replaced.group_key, old_due)
  then
    kept.token := _set_started(replaced.token, false);
  end if;

  -- The earlier producer may be waiting for the result, so the job's own retention stays.
  if replaced.keep_done > coalesce(target.keep_done, '0') then
    kept.keep_done := nullif(
      replaced.keep_done, (select q.keep_done from queue q where q.version = replaced.settings));
  end if;
  return kept;
end
$$;
