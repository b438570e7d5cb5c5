-- _keeps_position: returns whether a replacement keeps the position of the job that it replaces. It
-- does unless it sets a run time or another priority, or that job has expired.
create or replace function _keeps_position(replaced job, r job_request, clock timestamptz)
returns boolean
language sql
immutable
return r.dedup_mode = 'replace'
  and num_nonnulls(r.delay, r.run_at) = 0
  and r.priority = _priority_of(replaced.lane_id)
  and (replaced.expires_at <= clock) is not true;
