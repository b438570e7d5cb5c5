-- _cancel_subtree: cancels a job and its descendants, and returns the count. Returns null and
-- changes nothing if there are descendants and cascade is false.
--
-- Locks:  all their rows; as _finish_jobs.
-- Raises: nothing.
-- Notes:  Other transactions lock the jobs of a tree in other orders. To avoid deadlocks:
--         1. Lock the jobs that are not running, before a claim can take them.
--         2. Wait for the others for less than the deadlock timeout. On a timeout, release all
--            locks and start again. After two seconds, wait normally, because two callers may each
--            hold an earlier lock that the other needs.
--         3. Read the subtree again, because children can be added until their parent is locked.
create or replace function _cancel_subtree(job_id bigint, cascade boolean)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  caller_timeout constant text := current_setting('lock_timeout');
  retry_until constant timestamptz := clock_timestamp()
    + least(nullif(caller_timeout::interval, '0'), interval '2 seconds');
  may_retry boolean;
  subtree bigint[];
  ended job[];
begin
  loop
    may_retry := clock_timestamp() < retry_until;
    begin
      if may_retry then
        perform set_config('lock_timeout', concat((100 + random() * 100)::integer, 'ms'), true);
      end if;
      subtree := _subtree_ids(array[_cancel_subtree.job_id]);
      loop
        if cardinality(subtree) > 1 and not cascade then
          perform set_config('lock_timeout', caller_timeout, true);
          return null;
        end if;
        perform from job j
        where j.id = any (subtree) and j.lease_until is null
        for update skip locked;
        perform
        from unnest(subtree) u (id)
        cross join lateral (select from job j where j.id = u.id for update) locked;
        exit when not exists (
          select unnest(_subtree_ids(array[_cancel_subtree.job_id])) except select unnest(subtree));
        subtree := _subtree_ids(array[_cancel_subtree.job_id]);
      end loop;
      perform set_config('lock_timeout', caller_timeout, true);
      exit;
    exception when lock_not_available then
      if not may_retry then
        raise;
      end if;
    end;
  end loop;
  with removed as (
    delete from job j where j.id = any (subtree) returning j
  )
  select array_agg(r.j) into ended from removed r;
  if ended is null then
    return 0::bigint;
  end if;
  perform _finish_jobs(ended, 'cancelled');
  return cardinality(ended)::bigint;
end
$$;
