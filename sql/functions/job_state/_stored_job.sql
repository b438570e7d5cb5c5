-- _stored_job: returns the state and token of a job that is live, dead or in unexpired history. The
-- state is live, dead, acked or cancelled.
--
-- Notes:  One statement looks in all tables, so it finds a job that is moving between them.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _stored_job(job_id bigint, clock timestamptz)
returns table (state text, token bigint)
language sql
stable
as $$
  select 'live', j.token from job j where j.id = _stored_job.job_id
  union all
  select 'dead', d.token from dead_job d where d.id = _stored_job.job_id
  union all
  select d.outcome, d.token from done_job d where d.id = _stored_job.job_id and d.keep_until > clock
$$;
