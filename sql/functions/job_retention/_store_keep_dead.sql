-- _store_keep_dead: gives jobs their own keep_dead.
--
-- Locks:  the jobs' rows, which the caller has just inserted, and their rows of job_retention.
-- Raises: nothing.
-- Notes:  Infinity is stored as the longest duration, which every PostgreSQL version can import.
create or replace function _store_keep_dead(job_ids bigint[], duration interval)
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
  insert into job_retention (job_id, keep_dead, sweep_at)
  select u.id, least(duration, _longest_duration()), _now() + interval '1 minute'
  from unnest(job_ids) u (id)
  group by u.id
  on conflict (job_id) do update set keep_dead = excluded.keep_dead;
end
$$;
