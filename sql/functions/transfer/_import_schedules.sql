-- _import_schedules: stores the result of _export_schedules, after the jobs have been imported.
--
-- Locks:  the rows that it writes.
-- Raises: JQ004 if a schedule with one of the names exists.
create or replace function _import_schedules(exported jsonb)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  moved constant schedule[] := array(
    select r::schedule from jsonb_array_elements_text(exported -> 'schedule') r);
  names constant text[] := array(select m.name from unnest(moved) m);
  taken constant text := (select min(s.name) from schedule s where s.name = any (names));
begin
  if taken is not null then
    raise exception 'a schedule with the same name exists on the target shard'
      using errcode = 'JQ004', detail = format('schedule "%s"', taken),
        hint = 'Remove one of the two with unschedule on its shard.';
  end if;
  delete from declared_schedule d where d.schedule = any (names);
  insert into declared_schedule
  select (r::declared_schedule).* from jsonb_array_elements_text(exported -> 'declared_schedule') r;
  insert into schedule select * from unnest(moved);
  -- A DELETE on the view schedules leaves the options behind.
  delete from schedule_option o where o.schedule = any (names);
  insert into schedule_option
  select (r::schedule_option).* from jsonb_array_elements_text(exported -> 'schedule_option') r;
  delete from schedule_definition f where f.schedule = any (names);
  insert into schedule_definition
  select (r::schedule_definition).*
  from jsonb_array_elements_text(exported -> 'schedule_definition') r;
  -- A schedule that skips overlapping ticks needs the new id of its last job.
  update schedule s
  set last_job_id = (
    select max(j.job_id) from jobs j where j.queue = s.queue and j.headers ->> 'schedule' = s.name)
  where s.name = any (names);
end
$$;
