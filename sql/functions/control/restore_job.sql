-- restore_job: moves a cancelled job from history back to its queue.
--
-- Locks:  the history row; as _restore_cancelled_job and _restore_dependents.
-- Raises: 22023 for null; JQ001 if the job's queue was dropped; JQ003 if its parent has ended;
--         as _warn_of_suspended_jobs.
create or replace function restore_job(job_id bigint)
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
  ended done_job;
begin
  perform _check_caller('restore_job');
  select * into ended from done_job d where d.id = job_id and d.keep_until > _now() for update;
  if not found then
    return _live_dead_or_gone(job_id);
  elsif ended.outcome = 'acked' then
    return 'done';
  end if;
  -- The error that this saves is worded for an enqueue.
  if ended.parent_id is not null and not _is_superseded(job_id) and exists (
    select from done_job d
    where d.id = ended.parent_id and d.keep_until > _now() and d.outcome = 'cancelled'
      and not d.restore_data ? 'cause')
  then
    raise exception 'cannot restore a job whose parent is cancelled'
      using errcode = 'JQ003', detail = format('job %s', job_id),
        hint = format('Restore job %s first. The jobs that were cancelled with it return too.',
          ended.parent_id);
  end if;
  if _restore_cancelled_job(ended) = 'duplicate' then
    return 'duplicate';
  end if;
  perform _restore_dependents(array[job_id]);
  return case when _warn_of_suspended_jobs(array[job_id]) then 'suspended' else 'restored' end;
end
$$;

comment on function restore_job is $comment$
Returns a cancelled job from `done_jobs` to its queue.

A job is kept there for its `keep_done`, or longer if `on_dead` has cancelled it.

The job has the same id, settings and dedup key, and no attempts used. It waits for its children and
dependencies again. The descendants that the same call cancelled return with it, and so do the jobs
that `on_dead` has cancelled because of them. The call restores about 1,000 jobs, and maintenance
restores the others. Until its children are back, a parent has the state `suspended`.

Returns `restored` if the job will run by itself. Otherwise it returns `suspended`, and a warning
says why:

* A descendant cannot return, or a prerequisite has failed and `on_dead` is not `run`. The job
  continues when that job is restored or redriven. After `resume`, a job runs without it.
* The job was suspended when it was cancelled. A descendant also keeps its suspension.
* A release before 0014 cancelled the job and kept no links. Restore its children, and `resume` it
  when its dependencies are done.

The job keeps a future run time, but not its progress or dedup window. Its expiry restarts, and it
joins the end of its queue and group. Its parent and held dependents wait for it again. If it was
cancelled while it ran, that handler may still be running.

The other results change nothing: `duplicate` if another job holds the dedup key or has taken the
external id of the job or an ancestor; `live`, `dead` or `done` if the job is not cancelled;
and `gone` if it is not stored. A job that was cancelled for its successor is always a `duplicate`.

Arguments:
  job_id: The id of the job.

Errors: JQ001 (its queue was dropped), JQ003 (its parent has ended), 22023.

Example:
  select pgq_sql.cancel(job_id => 2);
  select pgq_sql.restore_job(job_id => 2);
  -- restored
$comment$;
