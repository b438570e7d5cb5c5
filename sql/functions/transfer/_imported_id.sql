-- _imported_id: returns the id that the running import has assigned to an id of the export.
create or replace function _imported_id(old_id bigint, kind text default 'job')
returns bigint
language sql
stable
strict
set search_path from current
as $$
  select i.new_id from import_id i where i.old_id = $1 and i.kind = $2 collate "C"
$$;
