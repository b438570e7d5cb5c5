-- _requeue_parents: puts acked jobs back that have unfinished children: they wait for those, and then run
-- once more. Answers the others.
--
-- Locks:  as _park_dependents and _unpark_group_jobs.
-- Raises: nothing.
-- Notes:  Their rows are deleted already, by the one statement that judges and removes the jobs of
--         a batch in their order. That run is done: the next one has all attempts before it.
create or replace function _requeue_parents(acked job[])
returns job[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  parents constant bigint[] := array(
    select distinct l.job_id
    from link l
    where l.job_id = any (array(select a.id from unnest(acked) a))
      and l.child
      and l.outcome is null);
  one job;
  ended job[] := array[]::job[];
  ends loose_end[] := array[]::loose_end[];
begin
  if cardinality(parents) = 0 then
    return acked;
  end if;
  foreach one in array acked loop
    if one.id <> all (parents) then
      ended := ended || one;
      continue;
    end if;
    ends := ends || _cleanup_item(one.id, one.lane_id, null, one.group_key, one.awaited);
    one.resume_at := coalesce(one.resume_at, one.run_at);
    one.run_at := _register_producer(one.lane_id);
    one.turn := _turn_unparked();
    one.linked := true;
    one.children := null;
    one.awaited := null;
    one.lease_until := null;
    one.worker := null;
    one.last_error := null;
    one.attempt := 0;
    insert into job overriding system value values (one.*);
  end loop;
  perform _unpark_group_jobs(ends);
  perform _park_dependents(parents);
  return ended;
end
$$;

comment on function _requeue_parents is
  'Lets acked jobs with unfinished children wait for them; answers the rest. Private.';
