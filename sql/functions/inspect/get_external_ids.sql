-- get_external_ids: returns the external ids of a job.
--
-- Raises: 22023 for null.
create or replace function get_external_ids(job_id bigint)
returns text[]
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  perform _check_not_null('job_id', job_id);
  return array(
    select e.external_id
    from (
      select distinct x.queue_id, x.external_id
      from job_external_id x
      -- An id can name the job through one that it succeeds; see _external_id_holder.
      where x.job_id = any (job_id || array(
        select f.failed_job_id from job_error f where f.job_id = job_id))
      offset 0
    ) e
    where _external_id_holder(e.queue_id, e.external_id) = job_id
    order by 1);
end
$$;

comment on function get_external_ids is $comment$
Returns the external ids of a stored job, sorted.

A job has several if calls with different external ids shared its dedup key.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"external_id": "order-42"}');
  -- 5
  select pgq_sql.get_external_ids(job_id => 5);
  -- {order-42}
$comment$;
