-- _store_run_limit: gives jobs their own max_run_time.
--
-- Locks:  the jobs' rows, which the caller has just inserted, and their rows of run_limit.
-- Raises: nothing.
create or replace function _store_run_limit(job_ids bigint[], duration interval)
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
  perform _flag_side_rows(job_ids);
  insert into run_limit (job_id, token, max_run_time, sweep_at)
  select u.id, 0, duration, _now() + interval '1 minute'
  from unnest(job_ids) u (id)
  group by u.id
  on conflict (job_id, token) do update set max_run_time = excluded.max_run_time;
end
$$;
