-- _schema_relations: returns the tables, views and sequences in this schema, and whether each
-- belongs to the queue. The others belong to an application that shares the schema.
--
-- Notes:  object is written as GRANT expects it. Sequential scans are enabled as in
--         _function_hashes.
create or replace function _schema_relations()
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
  names constant name[] := array(
    select o.name::name from _own_objects() o where o.kind = 'relation');
begin
  return query
  with relations as materialized (
    select c.oid, c.relname, c.relkind, c.relowner, c.relacl
    from pg_class c
    where c.relnamespace = namespace and c.relkind in ('r', 'p', 'v', 'm', 'f', 'S')
  )
  select r.oid, r.relname,
    format('%s %I', case r.relkind when 'S' then 'sequence' else 'table' end, r.relname),
    r.relowner, r.relacl,
    -- The partitions of the history have generated names.
    r.relname = any (names) or exists (
      select from pg_inherits i
      where i.inhrelid = r.oid
        and i.inhparent in (select p.oid from relations p where p.relname = any (names)))
  from relations r;
end
$$;
