-- _lock_jobs: locks live jobs, and optionally their descendants. Returns the ids that it locked.
--
-- Locks:  their rows, in the order of _subtree_ids.
-- Notes:  Other transactions lock the jobs of a tree in other orders. To avoid deadlocks:
--         1. For a single tree, lock the jobs that are not running before a claim can take them.
--            A batch does not, because two batches would each get a part of their common jobs.
--         2. Wait for the others for less than the deadlock timeout. On a timeout, release all
--            locks and start again. After two seconds, wait normally, because two callers may each
--            hold an earlier lock that the other needs.
--         3. Read the jobs again, because a job can gain children or be replaced until locked.
--         Step 2 needs a subtransaction, so _try_lock_jobs comes first.
create or replace function _lock_jobs(ids bigint[], descendants boolean)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  caller_timeout constant text := current_setting('lock_timeout');
  retry_until constant timestamptz := clock_timestamp()
    + least(nullif(caller_timeout::interval, '0'), interval '2 seconds');
  may_retry boolean;
  wanted bigint[] := _ids_to_lock(ids, descendants);
  locked bigint[];
begin
  if _try_lock_jobs(wanted) then
    locked := wanted;
    wanted := _ids_to_lock(ids, descendants);
    if not exists (select unnest(wanted) except select unnest(locked)) then
      return wanted;
    end if;
  end if;
  loop
    may_retry := clock_timestamp() < retry_until;
    begin
      if may_retry then
        perform set_config('lock_timeout', concat((100 + random() * 100)::integer, 'ms'), true);
      end if;
      locked := '{}'::bigint[];
      loop
        wanted := _ids_to_lock(ids, descendants);
        exit when not exists (select unnest(wanted) except select unnest(locked));
        perform from job j
        where descendants and cardinality(ids) = 1 and j.id = any (wanted) and j.lease_until is null
        for update skip locked;
        locked := array(
          select u.id
          from unnest(wanted) u (id)
          cross join lateral (select from job j where j.id = u.id for update) x);
      end loop;
      perform set_config('lock_timeout', caller_timeout, true);
      exit;
    exception when lock_not_available then
      if not may_retry then
        raise;
      end if;
      -- Lets a waiting transaction take the released locks first.
      perform pg_sleep(0.01);
    end;
  end loop;
  return wanted;
end
$$;
