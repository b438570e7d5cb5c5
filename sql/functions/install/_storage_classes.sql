-- _storage_classes: returns each table and sequence, and whether it is unlogged in an installation
-- with the given storage.
--
-- Notes:  _relation_classes has the classes. Partitions have the class of their parent.
create or replace function _storage_classes(unlogged_jobs boolean)
returns table (relation regclass, unlogged boolean)
language sql
stable
set search_path from current
set jit = off
as $$
  with recursive classified (relation, class) as (
    select r.name::regclass::oid, r.class from _relation_classes() r
    union all
    select unnest(array(select i.inhrelid from pg_inherits i where i.inhparent = p.relation)),
      p.class
    from classified p
  )
  select c.relation::regclass, c.class = 'unlogged' or (c.class = 'jobs' and unlogged_jobs)
  from classified c
  where (select r.relkind from pg_class r where r.oid = c.relation) <> 'p'
$$;
