-- _rejoin_absent_parent: makes a parent that is a dead letter, or that on_dead has cancelled, wait
-- for returning children in case it returns too. Returns false for any other parent.
--
-- Locks:  the links of the children, whose rows the caller has just inserted.
create or replace function _rejoin_absent_parent(ids bigint[], parent_id bigint)
returns boolean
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
  root bigint := parent_id;
begin
  if exists (select from _stored_job(parent_id, clock) s where s.state <> 'cancelled')
    or _linked_parent(ids[1]) is null
  then
    return false;
  end if;
  update link l
  set outcome = null, error = null
  -- For IS TRUE, see _restore_links.
  where l.on_id = any (ids) and l.on_id > 0 and (l.job_id = parent_id) is true;
  if not found then
    return false;
  end if;
  -- A parent is older than its children, which also ends the loop for a damaged import.
  while _linked_parent(root) < root loop
    root := _linked_parent(root);
  end loop;
  update job j set tree_id = root where j.id = any (ids);
  return true;
end
$$;
