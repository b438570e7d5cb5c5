-- _take_dedup_key: gives the dedup key of a request to a new job id, or returns or replaces the job
-- that holds it. The result is that of _take_job_keys.
--
-- Locks:  as _resolve_key, then as _replace_job or _link_predecessor.
-- Raises: as _resolve_key, _replace_job and _link_predecessor.
create or replace function _take_dedup_key(
  target queue,
  r job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  has_window constant boolean := _dedup_window(r.dedup_mode, r.dedup_for) is not null;
  resolved record;
begin
  if _replaces(r.dedup_mode) then
    -- If a trigger replaces one job again and again, only its last call needs to take effect.
    job_id := _defer_replacement(target, r);
    if job_id is not null then
      outcome := 'replaced';
      return;
    end if;
    -- _take_job_keys could not try this, because a deferred call may have needed the key first.
    job_id := case when not has_window then _take_free_key(target.id, r.dedup_key) end;
    if job_id is not null then
      outcome := 'inserted';
      return;
    end if;
  end if;

  resolved := _resolve_key(target, r.dedup_key, _replaces(r.dedup_mode), has_window);
  outcome := resolved.outcome;
  if outcome = 'existing' then
    job_id := resolved.holder;
    -- The producer may be resubmitting a pipeline whose earlier job can no longer run.
    if r.depends_on is not null then
      perform _warn_of_failed_dependency(job_id);
    end if;
  elsif outcome = 'replaced' then
    job_id := _replace_job(resolved.replaced, target, r);
  else
    job_id := _next_job_id();
    -- A window begins at the job's enqueued_at, so _insert_new_job assigns such a key.
    if not has_window then
      perform _assign_key(target.id, r.dedup_key, job_id, _now(), dedup_for => null);
    end if;
    -- The holder could not be replaced, so the new job is its successor. Under a policy, `ignore`
    -- can take a key from a live job too. A job cannot wait for a job that waits for its parent.
    if resolved.holder is not null and _replaces(r.dedup_mode)
      and (r.parent_id is null or not _waits_for_job(resolved.holder, r.parent_id))
    then
      perform _link_predecessor(job_id, resolved.holder, r);
    end if;
  end if;
end
$$;
