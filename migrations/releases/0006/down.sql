-- Changes the tables of release 0006 back to those of release 0005.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {replacement, comment}, {throttle, comment},
    {schedule, share row exclusive}, {queue_option, share row exclusive},
    {access_grant, share row exclusive}}');
end $$;

-- Release 0005 would ignore max_crashes, and could neither remove nor import it.
do $$
begin
  delete from queue_option where name = 'max_crashes';
  if found and current_setting('pgq_install.removing') = 'off' then
    raise warning 'the downgrade removes the option max_crashes from all queues';
  end if;
end $$;

-- Release 0005 has only the first line of the schema's comment. The owner's own comment stays.
do $$
begin
  if obj_description(quote_ident(current_schema())::regnamespace, 'pg_namespace')
    = _schema_comment()
  then
    execute format('comment on schema %I is %L',
      current_schema(), split_part(_schema_comment(), E'\n', 1));
  end if;
end $$;

-- Dropping the trigger would wait for every open transaction that has claimed.
alter table schedule disable trigger schedule_edited;

-- A DELETE on the view schedules leaves the options behind, which could stop a further downgrade.
delete from schedule_option o where not exists (select from schedule s where s.name = o.schedule);

-- At the next downgrade.
drop trigger if exists schedule_edited on schedule;
drop function if exists _schedule_edited;
drop table if exists crash_count;
drop table if exists follow_up;
