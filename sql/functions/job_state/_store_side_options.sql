-- _store_side_options: stores the options keep_dead, max_run_time and on_failure of jobs that the
-- caller has just inserted. _has_side_rows must be true for the jobs.
--
-- Locks:  the jobs' rows in job_retention, run_limit and failure_hook.
-- Raises: nothing; the options are valid.
-- Notes:  A replayed job keeps its id, so its rows may exist.
create or replace function _store_side_options(job_ids bigint[], options jsonb)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  first_sweep constant timestamptz := _now() + interval '1 minute';
begin
  if options ->> 'keep_dead' is not null then
    -- Infinity is stored as the longest duration, which every PostgreSQL version can import.
    insert into job_retention (job_id, keep_dead, sweep_at)
    select unnest(job_ids),
      least(_fixed_interval_or_inf((options ->> 'keep_dead')::interval), _longest_duration()),
      first_sweep
    on conflict (job_id) do update set keep_dead = excluded.keep_dead;
  end if;
  if options ->> 'max_run_time' is not null then
    insert into run_limit (job_id, token, max_run_time, sweep_at)
    select unnest(job_ids), 0, _fixed_interval((options ->> 'max_run_time')::interval), first_sweep
    on conflict (job_id, token) do update set max_run_time = excluded.max_run_time;
  end if;
  if options -> 'on_failure' <> 'null' then
    insert into failure_hook (job_id, on_failure, sweep_at)
    select unnest(job_ids), options -> 'on_failure', first_sweep
    on conflict (job_id) do update set on_failure = excluded.on_failure;
  end if;
end
$$;
