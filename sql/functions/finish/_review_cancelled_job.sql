-- _review_cancelled_job: restores a job that on_dead has cancelled if its failed children and
-- dependencies have all returned, and ends its retention if no redrive can restore it. It also
-- restores a child that was cancelled with its parent, if that parent is live.
--
-- Locks:  the history row, the live parent and the failed links (SKIP LOCKED); as
--         _restore_cancelled_job, _cancel_older_holder and _delete_side_rows.
-- Notes:  Returns `restored`, `locked`, the obstacle to a restore, `unchanged`, or `shortened` for
--         a retention. Returns null if the job is not cancelled any more.
create or replace function _review_cancelled_job(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  with_parent constant boolean := exists (
    select from link l, lateral (select from job j where j.id = l.job_id offset 0) p
    where l.on_id = job_id and l.on_id > 0 and l.error = _with_parent_mark());
  ended done_job;
  has_returned boolean;
  restorable_until timestamptz;
  outcome text;
begin
  select * into ended from done_job d
  where d.id = job_id and d.keep_until > clock and (with_parent or d.restore_data ? 'cause')
  for update skip locked;
  if not found then
    return (
      select 'locked' from done_job d
      where d.id = job_id and d.keep_until > clock and (with_parent or d.restore_data ? 'cause')
      limit 1);
  end if;

  has_returned := with_parent or _cause_has_returned(job_id);
  -- With a failed prerequisite, the job would hold its dedup key and might never run. The lock on
  -- its row makes the last of several concurrent redrives see the others.
  if with_parent
    or has_returned and _failed_dependency(job_id, ended.restore_data ->> 'on_dead') is null
  then
    -- The lock keeps the parent from ending after the test for obstacles.
    perform from job j where j.id = ended.parent_id for key share skip locked;
    if not found and exists (select from job j where j.id = ended.parent_id) then
      return 'locked';
    end if;
    -- Two redrives of different prerequisites would deadlock if they waited for these links.
    if exists (
      select l.on_id from link l where l.job_id = job_id and l.outcome <> 'acked'
      except
      select * from (
        select l.on_id from link l where l.job_id = job_id and l.outcome <> 'acked'
        for share skip locked) x)
    then
      return 'locked';
    end if;
    outcome := coalesce(_restore_obstacle(ended, '{}'), _restore_cancelled_job(ended));
    if outcome = 'duplicate' and not with_parent and not _is_superseded(job_id) then
      outcome := _cancel_older_holder(ended);
      if outcome = 'cancelled' then
        outcome := _restore_cancelled_job(ended);
      end if;
    end if;
    if outcome in ('restored', 'suspended') then
      return 'restored';
    elsif outcome = 'locked' or with_parent then
      return outcome;
    end if;
  end if;

  if ended.keep_until <> _until_cause_ends() then
    return coalesce(outcome, 'unchanged');
  end if;
  restorable_until := greatest(
    _cause_kept_until(job_id),
    -- Whatever has prevented the restore may pass, and the job can then be restored by hand.
    case when has_returned then clock + _keep_without_cause(ended.queue_id) end);
  if restorable_until = _until_cause_ends() then
    return coalesce(outcome, 'unchanged');
  elsif restorable_until is null then
    -- Like a job that a caller has cancelled, it must now yield its external ids to a new job.
    ended.restore_data := ended.restore_data - 'cause';
  end if;
  ended.keep_until := greatest(
    ended.done_at + (ended.restore_data ->> 'keep_done')::interval, restorable_until);
  -- An update would move the row to another partition, which fails a caller that waits for it.
  perform _delete_done_job(job_id);
  if ended.keep_until > clock then
    insert into done_job values (ended.*);
  else
    perform _delete_side_rows(array[job_id]);
    perform _record_discarded_jobs(array[job_id]);
  end if;
  return coalesce(outcome, 'shortened');
end
$$;
