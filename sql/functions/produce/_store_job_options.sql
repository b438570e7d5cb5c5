-- _store_job_options: stores the options of jobs that the caller has just inserted or replaced.
--
-- Locks:  the jobs' rows, which the caller already holds.
-- Raises: nothing; the options have passed _apply_job_options.
-- Notes:  Every function that accepts job options calls this one, unless they are empty or have
--         only keep_done, which the insert stores.
create or replace function _store_job_options(job_ids bigint[], options jsonb)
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
  if options ?| '{attempt,last_error,child_results,suspended}' then
    perform _apply_job_replacement(id) from unnest(job_ids) id;
    if options -> 'child_results' not in ('null', '[]') then
      perform _add_ended_children(job_ids, options -> 'child_results');
    end if;
    if options -> 'suspended' = 'true' then
      perform _suspend_job(id) from unnest(job_ids) id;
    end if;
  end if;
  if options ?| '{attempt,last_error}' then
    update job j
    set attempt = coalesce((options ->> 'attempt')::numeric::integer, 0),
      last_error = left(options ->> 'last_error', 8192)
    where j.id = any (job_ids);
  end if;
  if options ->> 'keep_dead' is not null then
    perform _apply_job_replacement(id) from unnest(job_ids) id;
    perform _store_keep_dead(job_ids, _duration_option(options, 'keep_dead', forever => true));
  end if;
  if options ->> 'max_run_time' is not null then
    perform _apply_job_replacement(id) from unnest(job_ids) id;
    perform _store_run_limit(job_ids, _duration_option(options, 'max_run_time'));
  end if;
  if options -> 'on_failure' <> 'null' then
    perform _apply_job_replacement(id) from unnest(job_ids) id;
    perform _store_failure_hook(job_ids, options -> 'on_failure');
  end if;
end
$$;
