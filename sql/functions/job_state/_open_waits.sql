-- _open_waits: returns the waits of a job that have no outcome.
--
-- Notes:  Reads the job's steps, of which there are at most 1,000.
create or replace function _open_waits(job_id bigint)
returns table (
  name text,
  signals text[],
  deadline timestamptz,
  created_at timestamptz,
  sleep boolean,
  abandoned boolean
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  select s.name, coalesce(w.signals, array[s.signal]), s.deadline, s.created_at,
    w.sleep is true, w.abandoned is true
  from job_step s
  left join lateral (
    select * from job_wait x where x.job_id = s.job_id and x.depth = 0 and x.name = s.name offset 0
  ) w on true
  where s.job_id = _open_waits.job_id and s.depth = 0 and not s.is_signal
    and s.signal is not null and s.outcome is null;
end
$$;
