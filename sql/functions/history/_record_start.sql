-- _record_start: stores the start of an attempt, unless it is already stored. Null means unknown.
--
-- Locks:  none. The caller has locked the job.
-- Raises: nothing.
create or replace function _record_start(job_id bigint, token bigint, started_at timestamptz)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  insert into attempt_start (job_id, token, started_at, sweep_at)
  values (job_id, token, started_at, _now() + interval '1 minute')
  on conflict do nothing;
end
$$;
