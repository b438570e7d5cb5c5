-- _take_job_keys: takes the external id and the dedup key of a request, and returns the job id and
-- the outcome of its enqueue.
--
-- Locks:  as _obtain_external_id, then as _take_dedup_key.
-- Raises: as _obtain_external_id and _take_dedup_key.
-- Notes:  If the outcome is `inserted`, the caller must pass the id to _insert_new_job.
create or replace function _take_job_keys(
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
  external_id constant text := r.options ->> 'external_id';
  taken record;
begin
  outcome := 'inserted';

  -- Most requests have one key, which no job holds. One write then gives it to a new job id.
  if r.dedup_key is null then
    job_id := case when external_id is null then _next_job_id()
      else _take_new_external_id(target.id, external_id) end;
  elsif external_id is null and r.dedup_for is null and not _replaces(r.dedup_mode) then
    job_id := _take_free_key(target.id, r.dedup_key);
  end if;
  if job_id is not null then
    return;
  end if;

  -- The external id comes first, because a repeated call must not replace a job.
  if external_id is not null then
    job_id := _obtain_external_id(target.id, external_id, r.depends_on);
    if job_id is not null then
      outcome := 'existing';
      return;
    end if;
  end if;
  if r.dedup_key is null then
    job_id := _next_job_id();
  else
    taken := _take_dedup_key(target, r);
    job_id := taken.job_id;
    outcome := taken.outcome;
  end if;
  -- The external id names the job that does the work, even if that job already existed.
  if external_id is not null then
    perform _assign_external_id(target.id, external_id, job_id);
  end if;
end
$$;
