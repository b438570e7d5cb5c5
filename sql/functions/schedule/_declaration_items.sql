-- _declaration_items: returns the schedules of a list, and with a null definition those that its
-- named application no longer lists.
--
-- Locks:  none. The caller has locked schedule_declaration.
-- Notes:  overwritten means that a direct call has changed the schedule since it was declared.
create or replace function _declaration_items(
  list schedule_declaration,
  definitions jsonb[],
  name_is_shared boolean
)
returns table (
  name text, definition jsonb, declared_digest bytea, present boolean, overwritten boolean,
  awaits_dormancy boolean
)
language plpgsql
stable
set search_path from current
as $$
begin
  return query
  select n.name, n.definition, o.digest, s.name is not null,
    s.changed_at <> o.changed_at and o.state <> 'pruned',
    t.queues is not null and t.dormant_since is null
  from (
    select (d ->> 'name') collate "C", d from unnest(definitions) d
    union all
    select o.schedule, null
    from schedule_owner o
    -- A schedule that a direct call has changed no longer belongs to the application.
    join schedule s on s.name = o.schedule and s.changed_at = o.changed_at
    where _is_same_application(list, o.application, o.queues)
      and not name_is_shared
      and o.state <> 'pruned'
      and o.schedule <> all (list.schedules)
  ) n (name, definition)
  left join schedule_owner o on o.schedule = n.name
  left join declared_schedule t on t.schedule = n.name
  left join schedule s on s.name = n.name;
end
$$;
