-- Changes the tables of release 0014 back to those of release 0013.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {group_setting, access exclusive}}');
end $$;

drop index if exists group_setting_rate;

-- At the next downgrade.
