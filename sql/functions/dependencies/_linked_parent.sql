-- _linked_parent: returns the id of the job that has a link to this child, or null.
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
begin
  return (select l.job_id from link l where l.on_id = child_id and l.on_id > 0 and l.child limit 1);
end
$$;
