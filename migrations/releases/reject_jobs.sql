-- Refuses a removal that would delete live or dead jobs, unless it is forced. It runs before the
-- first step, so that a refusal blocks no caller, and again under the locks of count_jobs.sql.
do $$
begin
  if current_setting('pgq_install.force', true) = 'on' or to_regclass('job') is null then
    return;
  end if;
  if exists (select from job) or exists (select from dead_job) then
    raise exception 'removing the queue from schema % would delete live or dead jobs',
      quote_ident(current_schema())
      using errcode = 'JQ004',
        hint = 'To keep them, downgrade to a release instead of base. To delete them, pass --force '
          'to pgq migrate or pgq sql, or force=True to pgq_sql.alembic.downgrade. With Django, '
          'first run without manage.py: pgq migrate --downgrade --to base --force';
  end if;
end $$;
