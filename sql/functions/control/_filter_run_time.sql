-- _filter_run_time: returns the time that the key new_run_at or new_delay of a filter specifies.
--
-- Raises: as _new_run_time; 22023 unless there is exactly one such key with a valid value.
-- Notes:  The released signature of change_jobs has no other place for an action's argument.
create or replace function _filter_run_time(filter jsonb)
returns timestamptz
language plpgsql
volatile
set search_path from current
as $$
declare
  run_at timestamptz;
begin
  if num_nonnulls(filter ->> 'new_run_at', filter ->> 'new_delay') <> 1 then
    raise exception 'the action "reschedule" requires exactly one of new_run_at and new_delay'
      using errcode = '22023', hint = 'Add it to the filter, such as "new_delay": "1 hour".';
  end if;
  begin
    run_at := (filter ->> 'new_run_at')::timestamptz;
  exception when data_exception then
    raise exception 'new_run_at is not a timestamp'
      using errcode = '22023', hint = 'Use a string such as "2030-01-31T12:00:00Z".';
  end;
  return _new_run_time(run_at, _duration_option(filter, 'new_delay'));
end
$$;
