-- _is_stop_announced: returns whether announce_stop or report_outage has exempted this lease.
create or replace function _is_stop_announced(job_id bigint, token bigint)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  return exists (
    select from stopping_lease s where s.job_id = job_id and abs(s.token) = token);
end
$$;
