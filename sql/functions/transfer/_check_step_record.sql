-- _check_step_record: validates the export record of a step, wait or signal.
--
-- Raises: 22023, or the error of a failed conversion.
-- Notes:  The limits for all rows of a job are not checked, because a stored job can exceed them;
--         see _insert_step and _forward_steps.
create or replace function _check_step_record(fields jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  s constant job_step := jsonb_populate_record(null::job_step, fields - 'value');
  w constant job_wait := jsonb_populate_record(null::job_wait, fields - 'value');
  is_wait constant boolean := s.signal is not null;
  problem text;
begin
  perform _check_step_name('name', s.name), _check_step_name('signal', coalesce(s.signal, s.name));
  perform _check_step_name('signal', u) from unnest(w.signals) u;
  problem := case
    when s.depth not between 0 and 1000000 then '"depth" must be between 0 and 1000000'
    when not isfinite(s.created_at) then '"created_at" must be finite'
    when not isfinite(s.ended_at) then '"ended_at" must be finite'
    when not isfinite(s.deadline) then '"deadline" must be finite'
    when is_wait and s.is_signal then '"signal" is only for a wait'
    when not is_wait and s.deadline is not null then '"deadline" is only for a wait'
    when not is_wait and num_nonnulls(w.signals, w.sleep, w.abandoned) > 0
      then '"signals", "sleep" and "abandoned" are only for a wait'
    when array_ndims(w.signals) > 1 or cardinality(w.signals) not between 2 and 100
      or s.signal <> all (w.signals) then '"signals" must list 2 to 100 names, including "signal"'
    when is_wait and fields ? 'value' then '"value" is only for a step or signal'
    when not is_wait and not fields ? 'value' then '"value" is missing'
    when octet_length((fields -> 'value')::text) > 1048576 then '"value" exceeds 1048576 bytes'
    when is_wait and s.outcome not in ('signalled', 'timed out')
      then '"outcome" of a wait must be signalled or timed out'
    when s.is_signal and s.outcome <> 'delivered' then '"outcome" of a signal must be delivered'
    when not (is_wait or s.is_signal) and s.outcome is not null
      then '"outcome" is only for a wait or signal'
    when (s.outcome is null) <> (s.ended_at is null) then '"ended_at" must accompany "outcome"'
  end;
  if problem is not null then
    raise exception 'field %', problem using errcode = '22023';
  end if;
  perform _check_duration('the time until "deadline"', greatest(s.deadline - _now(), '0'));
end
$$;
