-- declare_schedules: makes the schedules of an application match a list, unless the list is older.
--
-- Locks:  schedule_declaration against other calls; then the rows of schedule that change, in name
--         order, each before its row of schedule_owner.
-- Raises: as schedule; 22023; 25001 above READ COMMITTED.
-- Notes:  Code has no version that the database could compare, so the order of the lists is that of
--         their arrival. A list that arrives again soon after it was replaced comes from a worker
--         that the rollout has not reached. One that arrives later is a rollback.
--         Payloads and headers may differ at each start of the same code. They therefore only
--         distinguish lists whose outline, which is everything else, is in force.
--         A default name is stored without its prefix, as earlier releases stored it. An empty list
--         has no schedule by which to recognize its service. Under a default name it therefore
--         replaces another list only in order to prune, and only if no second one is in force.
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
  by_default boolean := starts_with(application collate "C", 'default:');
  earlier_digest bytea;
  own text[];
  names text[];
  digest bytea;
  outline bytea;
  in_force boolean;
  clock timestamptz;
  replaced_at timestamptz;
  refused boolean;
  changed text[] := array[]::text[];
  item record;
  pruned schedule;
begin
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  if by_default then
    application := substr(application, length('default:') + 1);
  end if;
  if not coalesce(octet_length(application) between 1 and 200, false) then
    raise exception 'application must have 1 to 200 bytes' using errcode = '22023';
  end if;
  if schedules is null or cardinality(queues) = 0 then
    raise exception 'schedules must not be null, and queues must not be empty'
      using errcode = '22023';
  end if;
  names := array(select d ->> 'name' from unnest(schedules) d);
  if cardinality(names) <> (select count(distinct n collate "C") from unnest(names) n) then
    raise exception 'each schedule must be an object with a name of its own'
      using errcode = '22023';
  end if;
  digest := _json_digest(jsonb_build_array(
    (select jsonb_object_agg(d ->> 'name', d) from unnest(schedules) d),
    array(select q from unnest(queues) q order by q collate "C")));
  outline := _json_digest(jsonb_build_array(
    (select jsonb_object_agg(d ->> 'name', d - 'payload' - 'headers') from unnest(schedules) d),
    array(select q from unnest(queues) q order by q collate "C")));

  lock table schedule_declaration in share row exclusive mode;
  clock := _now();
  in_force := exists (
    select from schedule_declaration d
    where d.application = application collate "C" and d.outline = outline
      and d.replaced_at is null);
  select max(d.replaced_at) into replaced_at
  from schedule_declaration d
  where d.application = application collate "C" and d.outline = outline
    and (d.digest = digest or not in_force);
  refused := coalesce(replaced_at > clock - _rollout_period() and force is not true, false);
  if by_default and prune and names = '{}' then
    select count(*) > 1 into by_default
    from schedule_declaration d
    where d.application = application collate "C" and d.replaced_at is null
      and d.schedules <> '{}' and coalesce(d.queues && queues collate "C", true);
  end if;
  if by_default then
    select e.digest, e.schedules into earlier_digest, own
    from _earlier_version(application, queues, names) e;
  end if;

  for item in
    select n.schedule, n.definition, o.digest as declared, s.name is not null as present,
      s.changed_at <> o.changed_at and o.state <> 'pruned' as overwritten
    from (
      select (d ->> 'name') collate "C", d from unnest(schedules) d
      union all
      select o.schedule, null
      from schedule_owner o
      join schedule s on s.name = o.schedule and s.changed_at = o.changed_at
      where o.application = application collate "C"
        and coalesce(o.queues && queues collate "C", true)
        and (not by_default or o.schedule = any (own collate "C"))
        and o.state <> 'pruned'
        and o.schedule <> all (names collate "C")
    ) n (schedule, definition)
    left join schedule_owner o on o.schedule = n.schedule
    left join schedule s on s.name = n.schedule
    order by n.schedule
  loop
    name := item.schedule;
    if refused then
      outcome := case when item.present and item.declared = _json_digest(item.definition)
        then 'unchanged' else 'refused' end;
    elsif item.definition is not null then
      outcome := case
        when not _schedule_from_json(item.definition) then 'unchanged'
        when replaced_at is not null then 'reverted'
        when not item.present then 'created'
        when item.overwritten then 'overwritten'
        when in_force then 'payload updated'
        else 'updated' end;
      insert into schedule_owner
      select s.name, application, queues, _json_digest(item.definition), 'declared', s.changed_at
      from schedule s where s.name = item.schedule
      on conflict (schedule) do update
      set (application, queues, digest, state, changed_at) = (
        excluded.application, excluded.queues, excluded.digest, excluded.state, excluded.changed_at)
      where schedule_owner is distinct from excluded;
    elsif prune then
      -- A direct call may have replaced the schedule while this one waited for an earlier row.
      delete from schedule s using schedule_owner o
      where s.name = item.schedule and o.schedule = s.name and o.changed_at = s.changed_at
      returning s.* into pruned;
      continue when not found;
      insert into pruned_pause select pruned.name, pruned.queue where pruned.paused
      on conflict on constraint pruned_pause_pkey do update set queue = excluded.queue;
      delete from schedule_option o where o.schedule = item.schedule;
      update schedule_owner o set state = 'pruned', changed_at = clock
      where o.schedule = item.schedule;
      outcome := 'pruned';
    else
      update schedule_owner o set state = 'undeclared'
      where o.schedule = item.schedule and o.state = 'declared';
      outcome := 'undeclared';
    end if;
    if outcome not in ('unchanged', 'undeclared') then
      changed := changed || name;
    end if;
    return next;
  end loop;

  if refused then
    update schedule_declaration d set refused_at = clock
    where d.application = application collate "C" and d.outline = outline
      and d.replaced_at = replaced_at and changed <> '{}';
    return;
  end if;
  update schedule_declaration d set refused_at = null
  where d.application = application collate "C" and d.outline = outline
    and d.refused_at is not null and not in_force;
  -- A list under another name is also replaced if one of its schedules has changed. The name of an
  -- application may differ between two versions of its code.
  update schedule_declaration d set replaced_at = clock
  where d.replaced_at is null
    and (d.application, d.digest) <> (application collate "C", digest)
    and (d.schedules && changed collate "C"
      or d.application = application collate "C"
        and coalesce(d.queues && queues collate "C", true)
        and (not by_default or d.digest = earlier_digest or d.schedules = '{}' and names <> '{}'));
  insert into schedule_declaration as d values (application, digest, outline, queues, names)
  on conflict on constraint schedule_declaration_pkey do update
  set replaced_at = null, refused_at = null
  where d.replaced_at is not null;
  -- _earlier_version needs the old list to find the service of an undeclared schedule.
  delete from schedule_declaration d
  where d.replaced_at < clock - interval '30 days'
    and not exists (
      select from schedule_owner o
      where o.schedule = any (d.schedules) and o.application = d.application
        and o.state = 'undeclared');
  delete from schedule_owner o
  where o.state = 'pruned' and o.changed_at < clock - interval '30 days';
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

Other payloads or headers do not make a replaced list new.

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
