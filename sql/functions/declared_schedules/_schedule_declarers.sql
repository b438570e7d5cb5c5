-- _schedule_declarers: returns the live workers that declare a schedule.
--
-- Notes:  `seen` is null if the worker's definition is not stored. `application` is null if the
--         definition was declared without that name. `served` has the queues that the worker
--         serves, and `queues` also those of its code.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _schedule_declarers(name text, clock timestamptz)
returns table (
  instance text, digest bytea, seen bigint, application text, served text[], queues text[],
  first_seen_at timestamptz, silent_at timestamptz
)
language sql
stable
as $$
  select r.instance, decode(r.schedules ->> name, 'base64'), f.seen,
    case when r.application = any (f.applications) then r.application end,
    r.queues, r.queues || f.queues, r.first_seen_at, r.silent_at
  from schedule_report r
  left join schedule_definition f
    on f.schedule = name collate "C" and f.digest = decode(r.schedules ->> name, 'base64')
  where r.silent_at > clock and r.schedules ? name
$$;
