-- _purge_by_own_retention: deletes up to n dead jobs of a queue whose row of dead_purge is due, and
-- returns their number.
--
-- Locks:  the rows of dead_purge and dead_job (SKIP LOCKED); as _delete_dead_jobs.
-- Notes:  A row is outdated if its job was redriven or deleted while the row was locked. The row of
--         an expired job without its own keep_dead applies only if the queue's is forever.
create or replace function _purge_by_own_retention(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  is_forever constant boolean := (
    select q.keep_dead >= _longest_duration()
    from queue q where q.id = queue_id order by q.current desc, q.version desc limit 1);
  ids bigint[];
  outdated tid[];
begin
  select array_agg(u.job_id) filter (where u.applies),
    array_agg(u.ctid) filter (where not u.applies)
  into ids, outdated
  from (
    select p.ctid, p.job_id, exists (
      select from dead_job d
      where d.id = p.job_id and coalesce(d.redrives, 0) = p.redrives
        and (is_forever or _own_keep_dead(d.id, d.redrives) is not null)
      offset 0) as applies
    from dead_purge p
    where p.queue_id = _purge_by_own_retention.queue_id and p.purge_at < clock
    order by p.purge_at
    limit n
    for update skip locked
  ) u;
  if outdated is not null then
    delete from dead_purge p where p.ctid = any (outdated);
    perform _spend_budget('dead', cardinality(outdated));
  end if;
  if ids is null then
    return 0::bigint;
  end if;
  -- The job may have been redriven and have died again since the statement above.
  return _delete_dead_jobs(array(
    select d.id
    from dead_job d
    where d.id = any (ids)
      and not d.blocks
      and clock - d.dead_at > coalesce(_own_keep_dead(d.id, d.redrives), _keep_unwanted())
    for update skip locked));
end
$$;
