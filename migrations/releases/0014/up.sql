-- Changes the tables of release 0013 to those of release 0014.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {done_jobs, view}, {done_job_legacy, access exclusive},
    {given_retry_limit, access exclusive}, {failure_hook, comment}, {follow_up, comment},
    {job_retention, comment}, {retry_state, comment}, {step_failure, comment}}');
end $$;

-- After the definitions.

-- Rows of release 0001 remain if the upgrade to 0013 ran on a subscriber or above READ COMMITTED.
do $$
begin
  -- The snapshot can miss rows that were committed before the lock was granted. A rewrite of the
  -- tables makes exactly the committed rows visible, and this USING clause forces one.
  if not _is_read_committed() then
    alter table done_job_legacy alter column attempt type integer using attempt + 0;
  end if;
  perform _move_legacy_history();
  -- A subscriber moves nothing. Its publisher's move would stop the replication at a missing table.
  if exists (select from done_job_legacy) then
    raise exception 'this subscriber still has history of release 0001 in %.done_job_legacy',
      quote_ident(current_schema())
      using errcode = 'JQ004',
        hint = 'Migrate the subscriber and then its publisher to 0013, and call repair() on the '
          'publisher. Try again when the subscriber has caught up. See "Move the history of 0001" '
          'in the manual.';
  end if;
end $$;

-- CASCADE would also drop an application's views of these tables.
do $$
declare
  part regclass;
begin
  for part in
    select i.inhrelid::regclass from pg_inherits i
    where i.inhparent = 'done_job_legacy'::regclass
      -- Above READ COMMITTED, the snapshot can have a table that repair has dropped since.
      and pg_relation_filenode(i.inhrelid) is not null
  loop
    execute format('drop table %s', part);
  end loop;
end $$;

drop table done_job_legacy, given_retry_limit;
drop sequence starts_known_from;
