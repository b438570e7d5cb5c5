-- Changes the tables of release 0003 back to those of release 0002.

do $$
begin
  perform _lock_for_migration('{
    {job, comment}, {replacement, comment}, {access_grant, share row exclusive},
    {last_sweep, sequence}, {moved_jobs, access exclusive}, {subscription, comment},
    {schedule_declaration, access exclusive}, {schedule_owner, access exclusive}}');
end $$;

-- After the definitions.

-- Release 0002 would not keep the patterns of other shards up to date.
delete from subscription where queue_id < 0;

drop table moved_jobs;
drop sequence last_sweep, sweep_cursor;
drop table schedule_declaration, schedule_owner;

-- At the next downgrade.
drop type if exists job_request;
