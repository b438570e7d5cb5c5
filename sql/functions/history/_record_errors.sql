-- _record_errors: adds the current attempt of each job to its error history.
--
-- Locks:  the rows of job_error that it trims. The caller has locked the jobs and has not yet
--         changed them.
-- Notes:  errors parallels ids, which ascend. Keeps the first entry and the latest 19. A last_error
--         without an entry, such as one from release 0001, becomes the first entry.
create or replace function _record_errors(ids bigint[], errors text[])
returns void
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
  failed record;
  latest bigint;
begin
  for failed in
    select j.id, j.attempt, j.worker, _lease_end(j) as lease_end, j.last_error, (
      select e.number from job_error e where e.job_id = j.id order by e.number desc limit 1)
    from job j
    where j.id = any (ids)
  loop
    latest := coalesce(failed.number, 0) + 1;
    if latest = 1 and failed.last_error is not null then
      insert into job_error (job_id, number, failed_job_id, sweep_at, error)
      values (failed.id, 1, failed.id, clock + interval '1 minute', failed.last_error);
      latest := 2;
    elsif latest > 20 then
      delete from job_error e where e.job_id = failed.id and e.number = latest - 19;
    end if;
    insert into job_error (
      job_id, number, failed_job_id, failed_at, sweep_at, attempt, worker, error)
    values (
      failed.id, latest, failed.id, least(clock, failed.lease_end),
      case when latest = 1 then clock + interval '1 minute' end, failed.attempt, failed.worker,
      left(errors[width_bucket(failed.id, (select ids))], 8192));
  end loop;
end
$$;
