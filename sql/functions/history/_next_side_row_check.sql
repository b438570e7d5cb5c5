-- _next_side_row_check: returns one row with the time at which a sweep next checks a side row that
-- lives as long as its job is stored.
--
-- Notes:  `created_at` is null for a row that does not record its age.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _next_side_row_check(
  job_id bigint,
  created_at timestamptz,
  clock timestamptz
)
returns setof timestamptz
language sql
stable
as $$
  select coalesce(
    -- A job that leaves dead_job appears in discarded_job, which resumes the checks.
    (select timestamptz 'infinity' from dead_job d where d.id = _next_side_row_check.job_id),
    -- A done job stays until keep_until, or else appears in discarded_job. A cancelled one can be
    -- restored. A discard misses an external id that a concurrent producer gives the job through
    -- its dedup key, so check at least every 14 days.
    (select least(d.keep_until, clock + interval '14 days') from done_job d
     where d.id = _next_side_row_check.job_id and d.outcome = 'acked' and d.keep_until > clock
     limit 1),
    clock + case when created_at is null then interval '6 hours'
      else greatest(least(4 * (clock - created_at), '24 hours'), '10 minutes') end)
$$;
