-- Changes the tables of release 0005 to those of release 0006.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {replacement, comment}, {throttle, comment},
    {access_grant, share row exclusive}}');
end $$;
