-- Changes the tables of release 0011 back to those of release 0010.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;

-- At the next downgrade.
drop table if exists discarded_job;
