-- Changes the tables of release 0013 back to those of release 0012.

do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive},
    {mark, share row exclusive}, {throttle, comment}, {group_throttle, comment}}');
end $$;

-- Release 0012 would never delete the recovery cursors, which have the lowest ids.
delete from mark where lane_id < -(2 ^ 62)::bigint;

-- At the next downgrade.
