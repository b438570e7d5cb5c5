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
  with live as (
    -- A report of release 0013 has no hash of its list.
    select r.*, coalesce(r.list_digest, _json_digest(r.schedules)) as list
    from schedule_report r where r.silent_at > clock
  ), listed as materialized (
    -- A list can be large, and the workers of one release share it, so read each only once.
    select l.list, decode(l.schedules ->> name, 'base64') as digest
    from (select distinct on (r.list) r.list, r.schedules from live r) l
  )
  select r.instance, l.digest, f.seen,
    case when r.application = any (f.applications) then r.application end,
    r.queues, r.queues || f.queues, r.first_seen_at, r.silent_at
  from listed l
  join live r on r.list = l.list
  left join schedule_definition f on f.schedule = name collate "C" and f.digest = l.digest
  where l.digest is not null
$$;
