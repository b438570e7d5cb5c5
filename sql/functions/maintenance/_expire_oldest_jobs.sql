-- _expire_oldest_jobs: dead-letters up to n expired jobs of any queue and returns their number.
--
-- Locks:  the job rows (SKIP LOCKED), oldest first; as _dead_letter_expired.
create or replace function _expire_oldest_jobs(n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return _dead_letter_expired(array(
    select j.id from job j
    where j.expires_at <= clock
    order by j.expires_at
    limit n
    for update skip locked));
end
$$;
