-- _requeue_parents: reinserts acked jobs that have new children, and returns the other jobs.
--
-- Locks:  a row of job_step; as _reinsert_parents.
-- Raises: the warning 01JQ1 if a job with new children does not run again.
-- Notes:  An ack checks and deletes its whole batch in one statement, so the rows are already gone.
--         A parent runs again after its children have ended, with its attempts reset.
--         If they all ended before the ack, it does so only once in a row, which a step records.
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
  step_name constant text := 'ran again for ended children';
  clock constant timestamptz := _now();
  parent record;
  parents bigint[] := '{}'::bigint[];
  acked_job job;
  ended job[] := array[]::job[];
  again job[] := array[]::job[];
begin
  for parent in
    -- job.children counts the children that had ended before the run, or before its last wait for
    -- them. A new or redriven child resets it, and it is 0 for a parent that a wait woke early.
    select a.id, c.unfinished or a.children is not distinct from 0 as must_wait
    from unnest(acked) a
    cross join lateral (
      select count(*), bool_or(l.outcome is null) from link l where l.job_id = a.id and l.child
    ) c (total, unfinished)
    where c.total > coalesce(a.children, 0) or c.unfinished
  loop
    if parent.must_wait then
      update job_step s set value = 'false'
      where s.job_id = parent.id and s.depth = 0 and not s.is_signal and s.name = step_name;
    else
      -- The handler may have polled its children, and would then add new ones in every run.
      insert into job_step as s (job_id, created_at, sweep_at, bytes, is_signal, name, value)
      values (parent.id, clock, clock, 0, false, step_name, 'true')
      on conflict on constraint job_step_pkey do update set value = 'true' where s.value <> 'true';
      if not found then
        raise warning 'the job does not run again, because its new children ended before its ack '
          'twice in a row'
          using errcode = '01JQ1',
            detail = format('job %s', parent.id),
            hint = 'Use wait_for_children, or add the children in the transaction of the ack.';
        continue;
      end if;
    end if;
    parents := parents || parent.id;
  end loop;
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
