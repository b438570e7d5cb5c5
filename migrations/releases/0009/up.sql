-- Changes the tables of release 0008 to those of release 0009.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {schedule_owner, comment}}');
end $$;
