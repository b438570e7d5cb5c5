-- _is_in_wait: returns whether a job has an open wait that it has not left by an ack.
create or replace function _is_in_wait(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return exists (select from _open_waits(job_id) w where not w.abandoned);
end
$$;
