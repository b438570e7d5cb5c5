-- _apply_schedule_edit: completes an UPDATE of the view schedules, and returns the row to store.
--
-- Locks:  the schedule's row, which the UPDATE already holds.
-- Raises: 22023 for invalid timing; as _check_edited_job; the warning 01JQ1.
-- Notes:  changed_at stays, so a declared schedule still belongs to its application.
create or replace function _apply_schedule_edit(before schedule, edited schedule)
returns schedule
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  timing_changed boolean;
begin
  perform _check_edited_job(before, edited);

  -- This is no error, because one UPDATE may set the time zone of all schedules.
  if edited.cron is null and nullif(edited.timezone, before.timezone) is not null then
    raise warning 'schedule "%" has an interval, so it ignores timezone', edited.name
      using errcode = '01JQ1',
        hint = 'Intervals count from 1970-01-01 UTC. Use cron for a local time of day.';
  end if;
  edited.timezone := case when edited.cron is not null then coalesce(edited.timezone, 'UTC') end;

  -- As intervals, '1 month' equals '30 days'.
  if edited.every::text is distinct from before.every::text then
    perform _check_period('every', edited.every);
  end if;
  timing_changed := (edited.cron, edited.every, edited.timezone)
    is distinct from (before.cron, before.every, before.timezone);
  if timing_changed then
    -- Unlike the function schedule, the view accepts any positive interval and misfire_window.
    perform _check_times(edited.cron,
      case when edited.every > interval '0' then greatest(edited.every, interval '1 second')
        else edited.every end,
      edited.timezone);
    edited.times := _parse_cron(edited.cron);
    edited.every := _fixed_interval(edited.every);
    perform _check_schedule_runs(edited, clock);
  end if;

  if nullif(edited.misfire_window, before.misfire_window) <= interval '0' then
    raise exception 'misfire_window must be positive'
      using errcode = '22023', detail = format('misfire_window = %s', edited.misfire_window);
  end if;
  -- The default window of skip would drop the missed ticks that the new misfire is meant to run.
  if edited.misfire <> before.misfire and edited.misfire_window = before.misfire_window then
    edited.misfire_window := nullif(before.misfire_window, _misfire_window(before.misfire, null));
  end if;
  edited.misfire_window := _misfire_window(edited.misfire, edited.misfire_window);

  if edited.paused then
    edited.tick_at := 'infinity';
  elsif timing_changed or before.tick_at = 'infinity' then
    edited.tick_at := _tick_after_change(before, edited, clock);
  end if;
  if edited.tick_at <> before.tick_at then
    edited.due_at := edited.tick_at;
    edited.last_error := null;
    perform _notify_of_tick(edited);
  end if;

  if edited.name <> before.name then
    -- A DELETE on the view may have left options under the new name.
    delete from schedule_option o where o.schedule = edited.name;
    update schedule_option o set schedule = edited.name where o.schedule = before.name;
  end if;
  return edited;
end
$$;
