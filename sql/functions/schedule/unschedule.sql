-- unschedule: removes a schedule. The jobs that it made stay.
--
-- Locks:  the schedule's row: a tick that is just making its job is waited for.
-- Raises: 22023 for null.
create or replace function unschedule(name text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('unschedule');
  if name is null then
    raise exception 'name must not be null' using errcode = '22023';
  end if;
  delete from schedule s where s.name = unschedule.name collate "C";
  return found;
end
$$;

comment on function unschedule is
  'Removes a schedule; the jobs that it made stay. Answers false if there was none. Errors: 22023.';
