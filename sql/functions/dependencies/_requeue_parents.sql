-- _requeue_parents: reinserts acked jobs that have unfinished children, and returns the other jobs.
--
-- Locks:  as _park_dependents and _unpark_group_jobs.
-- Raises: nothing. Warns of a job whose new children all ended before its ack, which is final.
-- Notes:  An ack checks and deletes its whole batch in one statement, so the rows are already gone.
--         A parent runs again after its children have ended, with its attempts reset.
--         That includes a parent that a wait woke early (children = 0), even if they have ended
--         during that run. Waits that the parent leaves open no longer wake it.
--         A new dependent also resets job.children, so a job that has dependents gets no warning.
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
        and not exists (
          select from link l where l.on_id = a.id and l.on_id > 0 and not l.child offset 0)
    end);
  acked_job job;
  ended job[] := array[]::job[];
  items loose_end[] := array[]::loose_end[];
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
    items := items || _cleanup_item(
      acked_job.id, acked_job.lane_id, null, acked_job.group_key, acked_job.awaited);
    acked_job.resume_at := coalesce(acked_job.resume_at, acked_job.run_at);
    acked_job.run_at := _register_producer(acked_job.lane_id);
    acked_job.turn := _turn_unparked();
    acked_job.linked := true;
    acked_job.children := null;
    acked_job.awaited := null;
    acked_job.lease_until := null;
    acked_job.worker := null;
    acked_job.last_error := null;
    acked_job.attempt := 0;
    insert into job overriding system value values (acked_job.*);
    insert into job_wait (job_id, name, abandoned)
    select acked_job.id, w.name, true from _open_waits(acked_job.id) w
    on conflict on constraint job_wait_pkey do update set abandoned = true;
  end loop;
  perform _unpark_group_jobs(items);
  perform _notify_job_queues(parents);
  perform _park_dependents(parents);
  return ended;
end
$$;
