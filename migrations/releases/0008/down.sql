-- Changes the tables of release 0008 back to those of release 0007.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {queue_options, comment},
    {access_grant, share row exclusive}}');
end $$;

-- At the next downgrade.
