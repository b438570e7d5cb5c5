-- _find_schedule: locks and returns the schedule with the given name.
--
-- Locks:  its row; waits for a tick in progress.
-- Raises: 22023 no such schedule.
create or replace function _find_schedule(name text)
returns schedule
language plpgsql
volatile
set search_path from current
as $$
declare
  found_schedule schedule;
begin
  select * into found_schedule
  from schedule s where s.name = _find_schedule.name collate "C"
  for update;
  if not found then
    raise exception 'no such schedule'
      using errcode = '22023',
        detail = format('schedule "%s"', left(name, 200)),
        hint = 'The view schedules lists them.';
  end if;
  return found_schedule;
end
$$;
