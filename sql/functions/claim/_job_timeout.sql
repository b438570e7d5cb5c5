-- _job_timeout: returns a job's own visibility timeout, or else the one in its version of the
-- queue's settings.
create or replace function _job_timeout(j job, current_version bigint, current_timeout interval)
returns interval
language sql
stable
return coalesce(
  j.visibility_timeout,
  case when j.settings = current_version then current_timeout
    else _version_timeout(j.settings) end);
