-- _warn_of_repeated_work: warns if a superseded job has waited, directly or through other jobs, for
-- one of the jobs that return to their queues.
--
-- Raises: the warning 01JQ1.
-- Notes:  A dependency can serve other jobs too, and a dead letter needs no parent, so both return.
--         The search reads the nearest 100 waiting jobs of each, and ends at the tenth finding.
create or replace function _warn_of_repeated_work(ids bigint[])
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
  findings constant text[] := array(
    select format('job %s waited for job %s', superseded.id, returning_job.id)
    from unnest(ids) returning_job (id)
    cross join lateral (
      with recursive waiting (id) as (
        select l.job_id from link l where l.on_id = returning_job.id and l.on_id > 0
        union
        select l.job_id
        from waiting w,
          lateral (select x.job_id from link x where x.on_id = w.id and x.on_id > 0 offset 0) l
      )
      select w.id
      from (select x.id from waiting x limit 100) w,
        lateral (
          select x.restore_data from done_job x
          where x.id = w.id and not exists (select from job j where j.id = w.id)
          offset 0
        ) d
      where d.restore_data ?& '{resubmitted,cause}'
      limit 1
    ) superseded
    limit 10);
begin
  if findings <> '{}' then
    raise warning 'a waiting job was cancelled and enqueued again, so work may be done twice'
      using errcode = '01JQ1',
        detail = array_to_string(findings, ', '),
        hint = 'Look up the new job by its external id, and check what it has waited for.';
  end if;
end
$$;
