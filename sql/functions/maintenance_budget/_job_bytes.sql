-- _job_bytes: returns the size of a live job's JSON values, or 0 if there is no such job.
create or replace function _job_bytes(job_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return coalesce((
    select _json_bytes(j.payload)::bigint + coalesce(_json_bytes(j.headers), 0)
      + coalesce(_json_bytes(j.progress), 0)
    from job j where j.id = job_id), 0);
end
$$;
