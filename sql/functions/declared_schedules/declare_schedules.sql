-- declare_schedules: stores the schedules of an application, and finds those that it has removed.
--
-- Locks:  schedule_definition against other calls; then, in name order, as _declare_definition and
--         _delete_schedule.
-- Raises: as _declare_definition; 22023; 25001 above READ COMMITTED.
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
  names constant text[] := array(select d ->> 'name' from unnest(schedules) d);
  -- The Django workers of package 0.13 all pass `django`.
  named_application constant text collate "C" := case
    when not starts_with(application collate "C", 'default:') then nullif(application, 'django')
  end;
  definition jsonb;
begin
  perform _check_caller('declare_schedules');
  perform _require_read_committed('declare_schedules');
  if not coalesce(
    octet_length(regexp_replace(application collate "C", '^default:', '')) between 1 and 200, false)
  then
    raise exception 'application must have 1 to 200 bytes' using errcode = '22023';
  elsif schedules is null or cardinality(queues) = 0 then
    raise exception 'schedules must not be null, and queues must not be empty'
      using errcode = '22023';
  elsif cardinality(names) <> (select count(distinct n collate "C") from unnest(names) n) then
    raise exception 'each schedule must be an object with a name of its own'
      using errcode = '22023';
  end if;
  perform _check_queue_list(coalesce(queues, '{}'));

  -- A new name has no row to lock. This mode does not block the writes of reports.
  lock table schedule_definition in share update exclusive mode;
  for name, definition in
    select (d ->> 'name') collate "C", d from unnest(schedules) d
    union all
    select d.schedule, null
    from declared_schedule d
    join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
    where d.application = named_application and d.schedule <> all (names)
      and coalesce(_queues_of_service(d) collate "C" && queues, true)
    order by 1
  loop
    if definition is not null then
      outcome := _declare_definition(definition, named_application, queues);
    elsif prune then
      outcome := case when _prune_unlisted(name) then 'pruned' else 'undeclared' end;
    else
      outcome := 'undeclared';
    end if;
    return next;
  end loop;
end
$$;

comment on function declare_schedules is $comment$
Creates or updates all schedules of an application, and finds those that it no longer lists.

A worker calls `report_schedules` in the same transaction, and that function has the rules for its
schedules. Those of a script always fire, until a worker declares them.

Returns one row per schedule, in name order, with one of these outcomes:

- `created`, `updated`, `unchanged`: The schedule is as declared.
- `overwritten`: The schedule came from `schedule` or an import, and is now as declared.
- `taken over`: The schedule is as declared. It belonged to another service, which has no live
  worker that declares it.
- `deferred`: Live workers declare an earlier definition. This one applies when a worker reports it.
- `superseded`: Live workers declare a definition that was first seen later. This one applies when
  they have gone and a worker reports it.
- `conflict`: A live worker of another service declares another definition. The schedule stays with
  its current service, unless the caller is the named application that had it first.
- `undeclared`: The application declared the schedule last, but no longer lists it.
- `pruned`: Such a schedule was deleted because of `prune`.

The call raises JQ004 if a live worker of another named application declares a schedule differently,
unless the caller's application had it first. That order starts anew when the schedule is dormant or
deleted.

Arguments:
  application: The name of the application, 1 to 200 bytes. One that starts with `default:`, or is
    `django`, counts as no name. No schedule is then `undeclared` or `pruned`.
  schedules: One JSON object per schedule, whose keys are the arguments of `schedule`. The names
    must be distinct.
  queues: All queues of the application, or null. The array must not be empty. Without two names,
    declarers belong to one service if they share a queue. A schedule of the same application is not
    `undeclared` if it was declared with entirely different queues.
  prune: Whether to delete the schedules that are no longer listed. A paused one stays, and one that
    workers have reported must be dormant.
  force: Ignored.

Errors: JQ001, JQ004, JQ005, JQ007, 22023; 25001 above READ COMMITTED.

Example:
  select name, outcome
  from pgq_sql.declare_schedules(
    'shop', array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- digest | created
$comment$;
