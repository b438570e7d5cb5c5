-- _resolve_schedule: gives a declared schedule the definition of its live workers. Without any, it
-- makes the schedule dormant if its service runs.
--
-- Locks:  its rows of declared_schedule and schedule (SKIP LOCKED). The next report handles a
--         skipped one.
-- Raises: nothing, because a report must succeed. An error is stored in the schedule's row.
create or replace function _resolve_schedule(schedule_name text)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  declared declared_schedule;
  clock timestamptz;
  chosen record;
  detail text;
begin
  select d.* into declared
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where d.schedule = schedule_name collate "C"
  for update skip locked;
  if not found then
    return;
  end if;
  clock := _now();

  -- 1. The schedule stays with its service while that has a live worker, but the application that
  -- had it first takes it back. Within a service, the definition that was first seen last applies.
  with declarer as (
    select * from _schedule_declarers(schedule_name, clock)
  ), service as (
    select w.application, w.queues from declarer w where w.application = declared.first_application
    union all
    select declared.application, _queues_of_service(declared)
    limit 1
  )
  select w.* into chosen
  from declarer w, service v
  order by _is_same_service(w.application, w.queues, v.application, v.queues) desc,
    w.seen desc nulls last, w.first_seen_at desc, w.instance
  limit 1;

  -- 2. Without a live declarer, it fires until its service runs. That of a script always fires.
  if not found then
    update declared_schedule d set dormant_since = clock
    where d.schedule = declared.schedule and d.instance is not null and d.dormant_since is null
      and exists (
        select from schedule s, schedule_report r
        where s.name = declared.schedule and r.silent_at > clock
          and _is_of_service(declared, s.queue, r.application, r.queues));
    return;
  end if;

  -- 3. Apply the definition. One that is not stored keeps the schedule as it is.
  if chosen.seen is null then
    chosen.application := declared.application;
  elsif chosen.digest is distinct from declared.digest then
    begin
      perform _apply_definition(declared, f)
      from schedule_definition f where f.schedule = declared.schedule and f.digest = chosen.digest;
    exception when others then
      get stacked diagnostics detail = pg_exception_detail;
      -- The withdrawn definition must not fire in the meantime. Each report tries again.
      update schedule s
      set due_at = greatest(s.due_at, chosen.silent_at),
        last_error = left(concat_ws(': ',
          'cannot apply the declared definition', sqlerrm, nullif(detail, '')), 8192)
      where s.name = declared.schedule and not s.paused;
      return;
    end;
  end if;
  perform _set_declarer(declared, chosen.instance, chosen.served, chosen.application);
end
$$;
