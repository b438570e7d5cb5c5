-- Changes the tables of release 0013 to those of release 0014.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {group_setting, share}}');
end $$;

create index group_setting_rate on group_setting (queue_id) where rate_limit < 1000000000;
