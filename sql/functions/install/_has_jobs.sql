-- _has_jobs: returns whether the installation has a live, dead or retained job.
create or replace function _has_jobs()
returns boolean
language sql
volatile
set search_path from current
as $$
  select exists (select from job) or exists (select from dead_job) or exists (select from done_jobs)
$$;
