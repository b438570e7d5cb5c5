-- _link_request: gives new jobs the parent, dependencies and on_dead of their request.
--
-- Locks:  as _link_new_jobs.
-- Raises: as _link_new_jobs.
create or replace function _link_request(job_ids bigint[], r job_request, replaced job default null)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  -- A job with children cannot be replaced, so a deferred replacement must come first.
  if r.parent_id is not null then
    perform _apply_job_replacement(r.parent_id);
  end if;
  perform _link_new_jobs(job_ids, r.parent_id, r.depends_on, r.on_dead, replaced);
end
$$;
