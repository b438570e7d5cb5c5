-- restore_job: moves a cancelled job from history back to its queue.
--
-- Locks:  the history row; as _restore_cancelled_job and _restore_dependents.
-- Raises: 22023 for null; JQ001 if the job's queue was dropped; JQ003 if its parent has ended.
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
  outcome text;
begin
  perform _check_caller('restore_job');
  select * into ended from done_job d where d.id = job_id and d.keep_until > _now() for update;
  if not found then
    return _live_dead_or_gone(job_id);
  elsif ended.outcome = 'acked' then
    return 'done';
  end if;
  outcome := _restore_cancelled_job(ended);
  if outcome <> 'duplicate' then
    perform _restore_dependents(array[job_id]);
  end if;
  return outcome;
end
$$;

comment on function restore_job is $comment$
Returns a cancelled job from `done_jobs` to its queue.

A job is kept there for its `keep_done`, or longer if `on_dead` has cancelled it.

The job has the same id, settings and dedup key, and no attempts used. The function returns
`restored` or `suspended`. A job that `on_dead` has cancelled waits for its children and
dependencies again. It is suspended while one of them is dead or cancelled, and continues when all
have returned. Any other job that had children or unmet dependencies is suspended until `resume`,
and does not wait for them.

The jobs that `on_dead` has cancelled because of this one are restored too, as in `redrive`.

The job keeps a future run time, but not its progress or dedup window. Its expiry restarts, and it
joins the end of its queue and group. Its parent and held dependents wait for it again. To restore a
tree, restore the parent, then its children, and then resume the parent.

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
