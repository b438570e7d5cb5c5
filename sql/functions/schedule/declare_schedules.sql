-- declare_schedules: makes the schedules of an application match a list, unless the list is older.
--
-- Locks:  schedule_declaration against other calls; then the rows of schedule that change, in name
--         order, each after its row of declared_schedule and before that of schedule_owner.
-- Raises: as schedule and _check_schedule_owner; 22023; 25001 above READ COMMITTED.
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
  -- Unrelated services may use the same default name, and all Django projects do.
  name_is_shared constant boolean :=
    starts_with(application collate "C", 'default:') or application = 'django';
  list schedule_declaration;
  owner schedule_declaration;
  clock timestamptz;
  status record;
  refused boolean;
  item record;
  changed text[] := array[]::text[];
begin
  -- Check the list. A default name is stored without its prefix.
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  list := _new_declaration(
    regexp_replace(application collate "C", '^default:', ''), schedules, queues);
  -- In schedule_owner, null queues identify a named application.
  owner := list;
  owner.queues := coalesce(queues, case when name_is_shared then array[]::text[] end);

  -- Decide whether it applies. Code has no version that the database could compare, so lists are
  -- ordered by their arrival. One that arrives again soon after it was replaced comes from a worker
  -- that the rollout has not reached. One that arrives later is a rollback.
  lock table schedule_declaration in share row exclusive mode;
  clock := _now();
  status := _declaration_status(list);
  refused := (status.replaced_at > clock - _rollout_period()) is true and force is not true;

  -- Apply the list to each schedule. One without a definition is no longer listed.
  for item in
    select * from _declaration_items(list, schedules, name_is_shared) s
    order by s.name collate "C"
  loop
    name := item.name;
    -- A schedule that only the newer list has stops with its workers, so a rollback needs no force.
    continue when refused and item.definition is null and prune is not true;
    -- A schedule that was deleted while dormant returns, and stops again with the old worker.
    if refused and (item.present or item.declared_digest is not null) then
      outcome := case when item.present and item.declared_digest = _json_digest(item.definition)
        then 'unchanged' else 'refused' end;
    elsif item.definition is not null then
      if not name_is_shared and force is not true then
        perform _check_schedule_owner(list, item.definition);
      end if;
      outcome := case
        when not _declare_schedule(owner, item.definition) then 'unchanged'
        when status.replaced_at is not null then 'reverted'
        when not item.present then 'created'
        when item.overwritten then 'overwritten'
        when status.in_force then 'payload updated'
        else 'updated' end;
    elsif prune and not item.awaits_dormancy then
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
    perform _put_list_in_force(list, changed, status.in_force, name_is_shared, clock);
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
  hour ago. The call changes no existing schedule. Without `prune`, it returns only listed ones.
- `reverted`: A replaced list applies again, after that hour or with `force`.

Other payloads or headers do not make a replaced list new. If they vary at each start, an old worker
can undo a change of only those values. A schedule that `schedule` created or last changed is never
pruned.

Replaced lists are remembered for 30 days. A named application cannot change a schedule that another
one declares, unless it is dormant or the other passed `queues`. A worker also calls
`report_schedules`, so that its schedules stop when they are removed.

Arguments:
  application: The name of the application, 1 to 200 bytes. Put `default:` before a name that
    unrelated services may also use. Such a name, or `django`, owns no schedules, so none is
    `undeclared` or `pruned`.
  schedules: One JSON object per schedule, whose keys are the arguments of `schedule`. The names
    must be distinct.
  queues: The queues of the application, or null. Applications with the same name are distinct if
    both pass `queues` and have none in common. The array must not be empty.
  prune: Whether to delete the schedules that are no longer listed. One that workers have reported
    must also be dormant.
  force: Whether to apply a list that was replaced less than an hour ago, and to take over the
    schedules of other applications.

Errors: JQ001, JQ004, JQ005, JQ007, 22023; 25001 above READ COMMITTED.

Example:
  select name, outcome
  from pgq_sql.declare_schedules(
    'shop', array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- digest | created
$comment$;
