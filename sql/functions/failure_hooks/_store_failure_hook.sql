-- _store_failure_hook: gives jobs the option on_failure.
--
-- Locks:  the jobs' rows, which the caller has just inserted, and their rows of failure_hook.
-- Raises: nothing.
create or replace function _store_failure_hook(job_ids bigint[], hook jsonb)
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
  insert into failure_hook (job_id, on_failure, sweep_at)
  select u.id, hook, _now() + interval '1 minute'
  from unnest(job_ids) u (id)
  group by u.id
  on conflict (job_id) do update set on_failure = excluded.on_failure;
end
$$;
