-- _was_claimed: returns whether a job is running or has started.
create or replace function _was_claimed(job_id bigint)
returns boolean
language plpgsql
stable
set search_path from current
set enable_seqscan = off
set jit = off
as $$
begin
  return exists (
    select from job j
    where j.id = _was_claimed.job_id and (_has_started(j.token) or j.lease_until is not null));
end
$$;
