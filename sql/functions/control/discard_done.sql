-- discard_done: deletes a done or cancelled job and its error history.
--
-- Locks:  the history row; as _delete_side_rows, _record_discarded_jobs and _review_dependents.
-- Raises: 22023 for null.
create or replace function discard_done(job_id bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  was_cancelled constant boolean :=
    exists (select from done_job d where d.id = job_id and d.restore_data ? 'cause');
begin
  perform _check_caller('discard_done');
  if not _delete_done_job(job_id) then
    return _live_dead_or_gone(job_id);
  end if;
  perform _delete_side_rows(array[job_id]);
  perform _record_discarded_jobs(array[job_id]);
  perform _review_dependents(array[job_id]) where was_cancelled;
  return 'discarded';
end
$$;

comment on function discard_done is $comment$
Permanently deletes a done or cancelled job, with its result and error history.

An open dedup window stays open, and a live parent can still read the result.

Returns `discarded`, or `gone` if the job is not stored. Returns `live` or `dead` and changes
nothing if the job is in that state.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.discard_done(job_id => 4);
  -- discarded
$comment$;
