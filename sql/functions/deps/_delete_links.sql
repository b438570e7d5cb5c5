-- _delete_links: deletes the links from permanently ended jobs to their children and dependencies.
--
-- Locks:  the link rows (SKIP LOCKED, because a transaction that ends a child may hold one).
-- Raises: nothing.
create or replace function _delete_links(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  delete from link l
  where l.ctid = any (array(
    select x.ctid from link x where x.job_id = any (ids) for update skip locked));
end
$$;
