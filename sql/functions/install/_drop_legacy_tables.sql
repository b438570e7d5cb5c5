-- _drop_legacy_tables: drops the empty history tables of release 0001.
--
-- Locks:  those tables. One that is in use is left for the next migration.
-- Raises: nothing.
create or replace function _drop_legacy_tables()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  part regclass;
begin
  for part in select * from _empty_legacy_tables() loop
    begin
      execute format('lock table %s in access exclusive mode nowait', part);
      execute format('drop table %s', part);
    exception when lock_not_available or dependent_objects_still_exist then
      null;
    end;
  end loop;
end
$$;
