-- Changes the tables of release 0013 back to those of release 0012.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {mark, comment}, {throttle, comment}, {group_throttle, comment}}');
end $$;

-- At the next downgrade.
