-- _make_due: returns the run_at and resume_at with which a job is due at a new time.
--
-- Notes:  A job that is parked, suspended or held stays so, and stores the time in resume_at. Any
--         other job keeps its position in its group, unless that is later than the new time.
--         `due` must not be before the caller's stamp from _register_producer.
create or replace function _make_due(
  inout run_at timestamptz,
  inout resume_at timestamptz,
  due timestamptz
)
language plpgsql
immutable
set search_path from current
as $$
begin
  if run_at = 'infinity' then
    resume_at := due;
  else
    run_at := due;
    resume_at := case when resume_at <= due then resume_at end;
  end if;
end
$$;
