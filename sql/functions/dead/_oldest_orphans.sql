-- _oldest_orphans: returns those of a queue's oldest dead jobs that a redrive of the queue must
-- skip, because the parent of their tree has ended or is superseded.
--
-- Notes:  It reads until it has seen n other jobs, and at most max_orphans more than n. The steps
--         double, so a queue without such jobs costs one step of n jobs.
create or replace function _oldest_orphans(queue text, n integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_orphans constant bigint := 10000::bigint;
  target constant bigint := (_queue_ids(queue))[1];
  examined bigint := 0::bigint;
  step bigint := n::bigint;
  ids bigint[];
  orphans bigint[] := '{}'::bigint[];
begin
  -- A null n ends the loop at once. Such a redrive reaches every job without this search.
  while step > 0 loop
    ids := array(
      select d.id from dead_job d
      where d.queue_id = target
      order by d.dead_at
      offset examined limit step);
    orphans := orphans
      || array(select unnest(ids) except select unnest(_dead_tree_ids(ids, orphans => false)));
    examined := examined + cardinality(ids);
    exit when cardinality(ids) < step or examined - cardinality(orphans) >= n;
    step := least(examined, n + max_orphans - examined);
  end loop;
  return orphans;
end
$$;
