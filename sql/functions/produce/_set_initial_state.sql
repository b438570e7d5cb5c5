-- _set_initial_state: applies the options child_results, suspended, attempt and last_error to jobs
-- that the caller has just inserted.
--
-- Locks:  the jobs' rows, which the caller already holds.
-- Raises: nothing; the options have passed _apply_job_options.
create or replace function _set_initial_state(job_ids bigint[], options jsonb)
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
  if options -> 'child_results' not in ('null', '[]') then
    perform _add_ended_children(job_ids, options -> 'child_results');
  end if;
  if options -> 'suspended' = 'true' then
    perform _suspend_job(id) from unnest(job_ids) id;
  end if;
  if options ?| '{attempt,last_error}' then
    update job j
    set attempt = coalesce((options ->> 'attempt')::numeric::integer, 0),
      last_error = left(options ->> 'last_error', 8192)
    where j.id = any (job_ids);
  end if;
end
$$;
