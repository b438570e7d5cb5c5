-- _delete_links: removes what is known of the children of jobs that have ended for good, and of what they
-- depended on.
--
-- Locks:  the rows, skipping those that others hold: whoever ends a child of a job that is lost.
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

comment on function _delete_links is 'Removes the links of jobs that have ended for good. Private.';
