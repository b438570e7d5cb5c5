-- _use_existing_child: handles a child of a new tree whose external id names an earlier job. The
-- parent gets the result of a done job, and cannot be enqueued while that job is dead.
--
-- Locks:  as _add_ended_children.
-- Raises: JQ004 if the job is dead.
create or replace function _use_existing_child(parent_id bigint, job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  -- The external id of a job in a dead-letter queue names its dead letter.
  if exists (select from dead_job d where d.id = job_id)
    or exists (select from job j where j.id = job_id and _is_dead_letter(j.payload))
  then
    raise exception 'the external id of a child belongs to a dead job'
      using errcode = 'JQ004',
        detail = format('%s: job %s', _tree_node(), job_id),
        hint = 'Its parent would run without it. Redrive or discard the dead job.';
  elsif _has_succeeded(job_id) then
    perform _add_ended_children(array[parent_id],
      jsonb_build_array(jsonb_build_object('outcome', 'acked')
        || case when d.result is null then '{}' else jsonb_build_object('result', d.result) end))
    from done_job d where d.id = job_id;
  end if;
end
$$;
