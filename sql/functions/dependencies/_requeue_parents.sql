-- _requeue_parents: reinserts acked jobs that have new children, and returns the other jobs.
--
-- Locks:  as _reinsert_parents.
-- Raises: nothing.
-- Notes:  An ack checks and deletes its whole batch in one statement, so the rows are already gone.
--         A parent runs again after its children have ended, with its attempts reset.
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
    select a.id
    from unnest(acked) a
    -- job.children counts the children that had ended before the run, or before its last wait for
    -- them. A new or redriven child resets it, and it is 0 for a parent that a wait woke early.
    where (
      select count(*) > coalesce(a.children, 0) or bool_or(l.outcome is null)
      from link l where l.job_id = a.id and l.child));
  acked_job job;
  ended job[] := array[]::job[];
  again job[] := array[]::job[];
begin
  if cardinality(parents) = 0 then
    return acked;
  end if;
  foreach acked_job in array acked loop
    if acked_job.id <> all (parents) then
      ended := ended || acked_job;
      continue;
    end if;
    acked_job.last_error := null;
    acked_job.attempt := 0;
    again := again || acked_job;
  end loop;
  perform _reinsert_parents(again);
  return ended;
end
$$;
