-- _earlier_version: finds the list in force that a list of schedules replaces, if unrelated
-- services may use its application's name. It also returns the schedules that the same service has
-- declared.
--
-- Locks:  none. The caller has locked schedule_declaration.
-- Raises: nothing.
-- Notes:  The earlier version is the list with the most schedule names in common, and at least one.
--         The service's schedules are those of that list, and the undeclared ones of the lists
--         before it. A schedule that has moved to another list in force belongs to that list.
--         Payloads that differ at each start leave many replaced lists, which DISTINCT merges.
create or replace function _earlier_version(
  application text,
  queues text[],
  names text[],
  out digest bytea,
  out schedules text[]
)
language plpgsql
stable
set search_path from current
as $$
#variable_conflict use_variable
begin
  with recursive lists as (
    select distinct case when d.replaced_at is null then d.digest end as digest, d.schedules,
      d.replaced_at is null as in_force
    from schedule_declaration d
    where d.application = application collate "C"
      and coalesce(d.queues && queues collate "C", true)
  ),
  earlier as (
    select l.digest, l.schedules
    from lists l
    where l.in_force and l.schedules && names collate "C"
    order by (select count(*) from unnest(l.schedules) s where s = any (names collate "C")) desc,
      cardinality(l.schedules), l.digest
    limit 1
  ),
  related (name) as (
    select unnest(names collate "C" || (select e.schedules from earlier e))
    union
    select unnest(l.schedules)
    from related r
    join lists l on not l.in_force and r.name = any (l.schedules)
  )
  select (select e.digest from earlier e), array(
    select unnest(e.schedules) from earlier e
    union
    select o.schedule
    from related r
    join schedule_owner o on o.schedule = r.name and o.state = 'undeclared'
    except
    select unnest(l.schedules)
    from lists l
    where l.in_force and l.digest not in (select e.digest from earlier e))
  into digest, schedules;
end
$$;
