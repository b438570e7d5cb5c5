-- Precedes the last step of a removal, and collects a warning of the jobs that it deletes.
do $$
declare
  live bigint;
  dead bigint;
  done bigint;
begin
  if to_regclass('job') is null then
    return;
  end if;
  -- The count includes the jobs of open producers, for which the removal would wait anyway.
  lock table job, dead_job, done_job in access exclusive mode;
  select count(*) into live from job;
  select count(*) into dead from dead_job;
  select count(*) into done from done_job where keep_until > now();
  if live + dead + done > 0 then
    perform set_config('pgq_install.warnings', array_append(
      current_setting('pgq_install.warnings')::text[],
      format('the removal of the queue from schema %I deletes %s %s: %s live, %s dead and %s done',
        current_schema(), live + dead + done,
        case live + dead + done when 1 then 'job' else 'jobs' end, live, dead, done))::text, true);
  end if;
end $$;
