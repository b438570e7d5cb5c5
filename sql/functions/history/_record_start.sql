-- _record_start: stores the start of an attempt, unless it is already stored. Null means unknown.
--
-- Locks:  as _sweep_attempt_starts. The caller has locked the job, or the job has ended.
-- Notes:  Each new row has two old ones checked, which limits the table's size without sweeps.
--         Above READ COMMITTED, that check could cause a serialization failure.
--         ON CONFLICT alone would wait for a transaction that has checked the existing row.
create or replace function _record_start(job_id bigint, token bigint, started_at timestamptz)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into attempt_start (job_id, token, started_at, sweep_at)
  select job_id, token, started_at, _now() + interval '1 minute'
  where not exists (
    select from attempt_start s
    where s.job_id = _record_start.job_id and s.token = _record_start.token)
  on conflict do nothing;
  if found and _is_read_committed() then
    perform _sweep_attempt_starts(2);
  end if;
end
$$;
