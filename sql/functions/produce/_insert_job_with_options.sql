-- _insert_job_with_options: calls _insert_job unless the job's external id is taken, and stores the
-- options of the request.
--
-- Locks:  as _obtain_external_id, then as _insert_job.
-- Raises: as _obtain_external_id and _insert_job.
create or replace function _insert_job_with_options(
  target queue,
  request job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  external_id constant text := request.options ->> 'external_id';
  result record;
begin
  if external_id is not null then
    job_id := _obtain_external_id(target.id, external_id, request.depends_on);
    outcome := 'existing';
    if job_id is not null then
      return;
    end if;
  end if;
  result := _insert_job(target, request);
  job_id := result.job_id;
  outcome := result.outcome;
  if external_id is not null then
    perform _assign_external_id(target.id, external_id, job_id);
  end if;
  if request.options - '{keep_done,external_id}'::text[] <> '{}' and outcome <> 'existing' then
    perform _store_job_options(array[job_id], request.options);
    if request.options -> 'dedup_aligned' = 'true' then
      perform _align_window(job_id, _fixed_interval(request.dedup_for),
        coalesce(_duration_option(request.options, 'dedup_offset'), '0'));
    end if;
  end if;
end
$$;
