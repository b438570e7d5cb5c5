-- _cancel_subtree: ends a job and all its descendants, whether they run or not, and answers how
-- many; null, and nothing is done, if it has any and must not.
--
-- Locks:  their rows, all at once; as _finish_jobs.
-- Raises: nothing.
-- Notes:  Looks again once it has the locks: until then children may come.
--         Others lock the jobs of a tree in their own order. So it takes at once all that do not
--         run, before a claim can have them, and waits for those that run only for a moment, less
--         than it takes to notice a deadlock. Then it lets go of all, and tries again. After two
--         seconds it waits as everybody does: two callers may each hold what the other one needs.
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
  patience constant text := current_setting('lock_timeout');
  hurry_until constant timestamptz := clock_timestamp()
    + least(nullif(patience::interval, '0'), interval '2 seconds');
  hurries boolean;
  family bigint[];
  ended job[];
begin
  loop
    hurries := clock_timestamp() < hurry_until;
    begin
      if hurries then
        perform set_config('lock_timeout', concat((100 + random() * 100)::integer, 'ms'), true);
      end if;
      family := _subtree_ids(array[_cancel_subtree.job_id]);
      loop
        if cardinality(family) > 1 and not cascade then
          perform set_config('lock_timeout', patience, true);
          return null;
        end if;
        perform from job j
        where j.id = any (family) and j.lease_until is null
        for update skip locked;
        perform
        from unnest(family) u (id)
        cross join lateral (select from job j where j.id = u.id for update) locked;
        exit when not exists (
          select unnest(_subtree_ids(array[_cancel_subtree.job_id])) except select unnest(family));
        family := _subtree_ids(array[_cancel_subtree.job_id]);
      end loop;
      perform set_config('lock_timeout', patience, true);
      exit;
    exception when lock_not_available then
      if not hurries then
        raise;
      end if;
    end;
  end loop;
  with removed as (
    delete from job j where j.id = any (family) returning j
  )
  select array_agg(r.j) into ended from removed r;
  if ended is null then
    return 0::bigint;
  end if;
  perform _finish_jobs(ended, 'cancelled');
  return cardinality(ended)::bigint;
end
$$;

comment on function _cancel_subtree is
  'Cancels a job and its descendants; answers how many, null if it must not. Private.';
