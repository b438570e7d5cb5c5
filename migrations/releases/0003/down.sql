-- Changes the tables of release 0003 back to those of release 0002.

do $$
begin
  perform _lock_for_migration('{
    {job, comment}, {access_grant, share row exclusive}, {last_sweep, sequence}}');
end $$;

-- After the definitions.

drop sequence last_sweep;
