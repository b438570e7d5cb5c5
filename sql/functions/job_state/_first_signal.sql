-- _first_signal: returns the earliest of these signals that a job has and no wait has taken.
create or replace function _first_signal(job_id bigint, signals text[])
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select s.name
    from unnest(signals) with ordinality u (name, position)
    cross join lateral (
      select x.name, x.created_at from job_step x
      where x.job_id = _first_signal.job_id and x.depth = 0 and x.is_signal
        and x.name = u.name collate "C" and x.outcome is null
      offset 0) s
    order by s.created_at, u.position
    limit 1);
end
$$;
