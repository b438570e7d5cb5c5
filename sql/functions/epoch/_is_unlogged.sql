-- _is_unlogged: returns whether set_storage has made this installation unlogged.
create or replace function _is_unlogged()
returns boolean
language sql
stable
set search_path from current
as $$
  select c.relpersistence = 'u' from pg_class c where c.oid = 'lost_ids'::regclass
$$;
