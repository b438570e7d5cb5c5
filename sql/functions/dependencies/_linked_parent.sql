-- _linked_parent: returns the id of the job that has a link to this child, or null.
--
-- Notes:  A parent that a call has cancelled keeps its links only for its own restore. It counts as
--         ended, so that no part of its tree runs without it.
create or replace function _linked_parent(child_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  parent_id constant bigint := (
    select l.job_id from link l where l.on_id = child_id and l.on_id > 0 and l.child limit 1);
begin
  -- Most calls end here, and so take no lock on history.
  if parent_id is null
    or exists (select from job j where j.id = parent_id)
    or exists (select from dead_job d where d.id = parent_id)
    or exists (
      select from link l
      where l.on_id = parent_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome))
  then
    return parent_id;
  end if;
  return (select d.id from done_job d where d.id = parent_id and d.restore_data ? 'cause' limit 1);
end
$$;
