-- Changes the tables of release 0013 to those of release 0014.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {done_jobs, view}, {done_job_legacy, access exclusive}, {given_retry_limit, access exclusive}}');
end $$;

-- After the definitions.

-- The upgrade to 0013 has usually emptied the history tables of release 0001, but not dropped them.
do $$
declare
  parts constant regclass[] := array(
    select i.inhrelid::regclass from pg_inherits i where i.inhparent = 'done_job_legacy'::regclass);
  part regclass;
begin
  if _is_subscriber() then
    -- The publisher would send the deletion of these rows to tables that no longer exist.
    if exists (select from done_job_legacy) then
      raise exception 'this logical replica still has history of release 0001'
        using errcode = 'object_not_in_prerequisite_state',
          hint = 'Migrate the replica and then its publisher to 0013 first. If the table '
            'done_job_legacy of the replica still has rows after that, delete them.';
    end if;
  else
    -- Calls of release 0001 may have added rows since the snapshot.
    if current_setting('pgq_install.committed') = '0001'
      and exists (select from unnest(parts) p where pg_relation_size(p) > 0)
    then
      perform _require_read_committed('an upgrade from release 0001');
    end if;
    with moved as (delete from done_job_legacy d where true returning d.*)
    insert into done_job select * from moved m where m.keep_until > (select _now())
    on conflict do nothing;
  end if;
  foreach part in array parts loop
    execute format('drop table %s', part);
  end loop;
end $$;

drop table done_job_legacy, given_retry_limit;
drop sequence starts_known_from;
