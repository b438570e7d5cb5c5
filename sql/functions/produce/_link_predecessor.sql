-- _link_predecessor: links the job of a request to the live job whose dedup key it has taken.
--
-- Locks:  as _flag_links_on_replica.
-- Raises: as _flag_links_on_replica.
-- Notes:  The job need not exist yet. The caller must pass it to _await_predecessor when it does.
--         As in _add_dependencies, the predecessor is not locked, and can end before the commit.
create or replace function _link_predecessor(job_id bigint, predecessor_id bigint, r job_request)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  own_row constant boolean := exists (
    select from job j where j.id = predecessor_id and _written_by_this_xact(j.xmin));
begin
  -- _add_dependencies links a job that the request names, and on_dead then applies.
  if predecessor_id = any (r.depends_on) then
    return;
  end if;
  perform _defer_link_flag(predecessor_id) where not own_row;
  insert into link (job_id, on_id, child, at_commit, result)
  values (_link_predecessor.job_id, predecessor_id, false, not own_row, _predecessor_mark());
  perform _flag_links_on_replica();
end
$$;
