-- _has_succeeded: returns whether history shows that a job was acked.
--
-- Notes:  A dead letter does not count, because it stands for a job that has failed.
create or replace function _has_succeeded(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return exists (
    select from done_job d
    where d.id = job_id and d.keep_until > clock and d.outcome = 'acked'
      and _is_dead_letter(d.payload) is not true);
end
$$;
