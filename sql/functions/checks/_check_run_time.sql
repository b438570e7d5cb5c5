-- _check_run_time: rejects a run_at or delay that is out of range. Null is accepted.
--
-- Raises: 22023.
create or replace function _check_run_time(run_at timestamptz, delay interval)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  perform _check_duration('delay', delay);
  if not _is_valid_run_at(run_at, _now()) then
    raise exception 'run_at is out of range'
      using errcode = '22023',
        detail = format('run_at = %s', run_at),
        hint = 'Use a finite time at most 285 years from now. A past time means now.';
  end if;
end
$$;
