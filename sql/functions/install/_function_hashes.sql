-- _function_hashes: returns the signature of each function and a hash of its definition.
--
-- Notes:  An application's functions are included, so that doctor can tell which ones are new.
--         follow_rename.sql repeats the hash.
--         For an SQL-standard body only the attributes are hashed, because its stored parse tree
--         differs between PostgreSQL versions. No index of pg_proc begins with the schema, so a
--         sequential scan is cheapest, although doctor disables it.
create or replace function _function_hashes()
returns setof routine
language plpgsql
stable
set search_path from current
set enable_seqscan = on
set quote_all_identifiers = off
as $$
begin
  return query
  select p.oid::regprocedure::text,
    md5(concat_ws('|', p.prosrc, p.prosecdef, p.provolatile, p.proconfig))
  from pg_proc p
  where p.pronamespace = (
    select c.relnamespace from pg_class c where c.oid = 'routine'::regclass);
end
$$;
