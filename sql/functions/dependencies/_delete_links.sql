-- _delete_links: deletes the links from permanently ended jobs to their children and dependencies.
--
-- Locks:  the link rows (SKIP LOCKED, because a transaction that ends a child may hold one).
-- Notes:  For a dead letter, it also deletes the links of the job that died. No redrive can then
--         restore the jobs that this death has cancelled, so maintenance reviews them.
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
  while ids is not null loop
    with deleted as (
      delete from link l
      where l.ctid = any (array(
        select x.ctid from link x where x.job_id = any (ids) for update skip locked))
      returning l.on_id, l.child, l.outcome
    )
    select array_agg(d.on_id) into ids from deleted d where _is_letter_link(d.child, d.outcome);
    perform _defer_reviews(_cancelled_for(ids)) where ids is not null;
  end loop;
end
$$;
