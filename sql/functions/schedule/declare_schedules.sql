-- declare_schedules: makes the schedules of an application match a list, unless the list is older.
--
-- Locks:  schedule_declaration against other calls; then the rows of schedule that change, in name
--         order, each before its row of schedule_owner.
-- Raises: as schedule; 22023; 25001 above READ COMMITTED.
create or replace function declare_schedules(
  application text,
  schedules jsonb[],
  queues text[] default null,
  prune boolean default false,
  force boolean default false
)
returns table (name text, outcome text)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  -- Unrelated services may use the same default name.
  name_is_shared boolean := starts_with(application collate "C", 'default:');
  list schedule_declaration;
  clock timestamptz;
  status record;
  refused boolean;
  earlier_digest bytea;
  own_schedules text[];
  item record;
  changed text[] := array[]::text[];
begin
  -- Check the list. A default name is stored without its prefix.
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  if name_is_shared then
    application := substr(application, length('default:') + 1);
  end if;
  list := _new_declaration(application, schedules, queues);

  -- Decide whether it applies. Code has no version that the database could compare, so lists are
  -- ordered by their arrival. One that arrives again soon after it was replaced comes from a worker
  -- that the rollout has not reached. One that arrives later is a rollback.
  lock table schedule_declaration in share row exclusive mode;
  clock := _now();
  status := _declaration_status(list);
  refused := (status.replaced_at > clock - _rollout_period()) is true and force is not true;

  -- Under a shared name, recognize the service by its schedules. An empty list has none, so it
  -- replaces another list only in order to prune, and only if no second one is in force.
  if name_is_shared and prune and list.schedules = '{}' then
    select count(*) > 1 into name_is_shared
    from schedule_declaration d
    where _is_same_application(list, d.application, d.queues)
      and d.replaced_at is null and d.schedules <> '{}';
  end if;
  if name_is_shared then
    select e.digest, e.schedules into earlier_digest, own_schedules
    from _earlier_version(list.application, list.queues, list.schedules) e;
  end if;

  -- Apply the list to each schedule. One without a definition is no longer listed.
  for item in
    select * from _schedules_to_declare(list, schedules, name_is_shared, own_schedules) s
    order by s.name collate "C"
  loop
    name := item.name;
    if refused then
      outcome := case when item.present and item.declared_digest = _json_digest(item.definition)
        then 'unchanged' else 'refused' end;
    elsif item.definition is not null then
      outcome := case
        when not _declare_schedule(list, item.definition) then 'unchanged'
        when status.replaced_at is not null then 'reverted'
        when not item.present then 'created'
        when item.overwritten then 'overwritten'
        when status.in_force then 'payload updated'
        else 'updated' end;
    elsif prune then
      continue when not _prune_schedule(name, clock);
      outcome := 'pruned';
    else
      update schedule_owner o set state = 'undeclared'
      where o.schedule = name collate "C" and o.state = 'declared';
      outcome := 'undeclared';
    end if;
    if outcome not in ('unchanged', 'undeclared') then
      changed := changed || name;
    end if;
    return next;
  end loop;

  -- Record the list, or its refusal if it would have changed a schedule.
  if not refused then
    perform _record_declaration(
      list, changed, status.in_force, name_is_shared, earlier_digest, clock);
    perform _confirm_pruning(list, name_is_shared, clock);
    perform _forget_old_declarations(clock);
  elsif changed <> '{}' then
    update schedule_declaration d set refused_at = clock
    where d.application = list.application and d.outline = list.outline
      and d.replaced_at = status.replaced_at;
  end if;
end
$$;

comment on function declare_schedules is $comment$
Creates or updates all schedules of an application, and finds those that it no longer lists.

Returns one row per schedule, in name order, with one of these outcomes:

- `created`, `updated`, `unchanged`: The schedule is as declared.
- `payload updated`: The list differs from the one in force only in payloads or headers.
- `overwritten`: A direct call of `schedule` had changed the schedule, and it is now as declared.
- `undeclared`: The application declared the schedule earlier but no longer lists it.
- `pruned`: The schedule is no longer listed, and was deleted because of `prune`. If it was paused,
  it is paused when it is created again.
- `refused`: The schedule differs from the list, but another list replaced this one less than an
  hour ago. The call changes no schedule.
- `reverted`: A replaced list applies again, after that hour or with `force`.

Other payloads or headers do not make a replaced list new. If they vary at each start, an old worker
can undo a change of only those values. A schedule that `schedule` created or last changed is never
pruned.

Replaced lists are remembered for 30 days. A Python worker without an application name uses
`default:` with its `Tasks` module or its queues, so it must not prune if it never had schedules.

Arguments:
  application: The name of the application, 1 to 200 bytes. Put `default:` before a name that
    unrelated services may also use. Two lists then belong to one application only if they have a
    schedule name in common. An empty list prunes only if a single application uses that name.
  schedules: One JSON object per schedule, whose keys are the arguments of `schedule`. The names
    must be distinct.
  queues: The queues of the application, or null. Applications with the same name are distinct if
    both pass `queues` and have none in common. The array must not be empty.
  prune: Whether to delete the schedules that are no longer listed.
  force: Whether to apply a list that was replaced less than an hour ago.

Errors: JQ001, JQ005, JQ007, 22023; 25001 above READ COMMITTED.

Example:
  select name, outcome
  from pgq_sql.declare_schedules(
    'shop', array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- digest | created
$comment$;
