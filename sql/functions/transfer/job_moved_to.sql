-- job_moved_to: returns the shard to which a job has moved.
create or replace function job_moved_to(job_id bigint)
returns integer
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return (
    select m.shard from moved_jobs m
    where job_id between m.first_id and m.last_id and job_id = any (m.job_ids)
    limit 1);
end
$$;

comment on function job_moved_to is $comment$
Returns the number of the shard to which `pgq router move` has moved a job.

Returns null if the job has not been moved. The job has a new id on that shard. The old shard keeps
this record for at least 30 days.

Arguments:
  job_id: The id that the job had on this shard.

Example:
  select pgq_sql.job_moved_to(job_id => 2);
  -- null
$comment$;
