-- _requeue_parents: reinserts acked jobs that have unfinished children, and returns the other jobs.
--
-- Locks:  as _reinsert_parents.
-- Raises: nothing. Warns of a job whose new children all ended before its ack, which is final.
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
    select distinct l.job_id
    from link l
    where l.job_id = any (array(select a.id from unnest(acked) a))
      and l.child
      and l.outcome is null
    union
    -- A parent that a wait woke early (children = 0) runs again even if its children have ended
    -- during that run.
    select a.id
    from unnest(acked) a
    where case
      when a.children = 0 and exists (select from link l where l.job_id = a.id and l.child offset 0)
      then exists (select from job_step s where s.job_id = a.id and s.signal is not null offset 0)
    end);
  final_parent constant bigint := (
    select min(a.id)
    from unnest(acked) a
    where case when a.children is null and a.id <> all (parents) then
      exists (select from link l where l.job_id = a.id and l.child offset 0)
        -- A new dependent also resets job.children, so a job that has dependents gets no warning.
        and not exists (
          select from link l where l.on_id = a.id and l.on_id > 0 and not l.child offset 0)
    end);
  acked_job job;
  ended job[] := array[]::job[];
  again job[] := array[]::job[];
begin
  if final_parent is not null then
    raise warning 'the job does not run again, because its new children ended before its ack'
      using errcode = '01JQ1',
        detail = format('job %s', final_parent),
        hint = 'Add the children in the transaction that acks the job.';
  end if;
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
