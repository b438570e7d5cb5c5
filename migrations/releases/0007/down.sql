-- Changes the tables of release 0007 back to those of release 0006.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {retry_state, share row exclusive}}');
end $$;

-- Release 0006 would start the retries of such a job again, with its first arguments. The Celery
-- adapter copies the state into the progress where it can, and continues from that copy.
do $$
declare
  jobs bigint;
  example bigint;
begin
  if current_setting('pgq_install.removing') <> 'off' then
    return;
  end if;
  select count(*), min(s.job_id) into jobs, example
  from retry_state s
  join job j on j.id = s.job_id
  where s.retries > 0
    -- The copy is ahead if a worker of package 0.6 has retried the job since.
    and jsonb_path_exists(
      j.progress, '$.celery.retries ? (@ >= $saved)', jsonb_build_object('saved', s.retries)
    ) is not true;
  if jobs > 0 then
    raise exception 'cannot downgrade while live jobs would lose the count of their retries'
      using errcode = 'JQ004',
        detail = format('%s jobs, such as job %s', jobs, example),
        hint = 'Let them end, or cancel them.';
  end if;
end $$;

-- Release 0006 does not delete these rows at a redrive, so a later upgrade must not find them.
delete from retry_state where true;

-- At the next downgrade.
drop table if exists passed_producer, retry_state, stopping_lease;
