-- _schema_functions: returns the functions and procedures in this schema, and whether each belongs
-- to the queue. The others belong to an application that shares the schema.
--
-- Notes:  object is written as GRANT expects it for a function. Sequential scans are enabled as in
--         _function_hashes.
create or replace function _schema_functions()
returns table (id oid, name name, object text, owner oid, acl aclitem[], is_own boolean)
language plpgsql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
declare
  namespace constant oid := to_regnamespace(quote_ident(current_schema()))::oid;
begin
  return query
  select p.oid, p.proname, 'function ' || p.signature, p.proowner,
    coalesce(p.proacl, acldefault('f', p.proowner)),
    replace(p.signature, '"', '') in (select o.name from _own_objects() o where o.kind = 'function')
  from (
    select x.oid, x.proname, x.proowner, x.proacl, x.oid::regprocedure::text as signature
    from pg_proc x
    where x.pronamespace = namespace
    offset 0
  ) p;
end
$$;
