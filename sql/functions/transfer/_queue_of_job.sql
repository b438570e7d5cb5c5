-- _queue_of_job: returns the queue id of a live or dead job, or null.
create or replace function _queue_of_job(job_id bigint)
returns bigint
language sql
stable
set search_path from current
as $$
  select coalesce(
    (select _queue_of(j.lane_id) from job j where j.id = job_id),
    (select d.queue_id from dead_job d where d.id = job_id))
$$;
