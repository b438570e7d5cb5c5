-- _forward_external_ids: makes the external ids of a deleted job name the job that succeeds it.
create or replace function _forward_external_ids(old_id bigint, new_id bigint)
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
  insert into job_external_id (queue_id, job_id, number, created_at, external_id)
  select x.queue_id, new_id, x.number + 1, _now(), x.external_id
  from job_external_id x
  where x.job_id = old_id
  on conflict do nothing;
end
$$;
