-- _export_schedules: returns the schedules of queues, with their options and definitions.
--
-- Notes:  The result maps each table to its rows as text, because schedule() would not keep the
--         next tick.
create or replace function _export_schedules(queues text[])
returns jsonb
language plpgsql
stable
set search_path from current
as $$
#variable_conflict use_variable
declare
  names constant text[] := array(select s.name from schedule s where s.queue = any (queues));
begin
  return jsonb_build_object(
    'schedule', array(select s::text from schedule s where s.name = any (names)),
    'schedule_option', array(select o::text from schedule_option o where o.schedule = any (names)),
    'declared_schedule', array(
      select d::text from declared_schedule d where d.schedule = any (names)),
    'schedule_definition', array(
      select f::text from schedule_definition f where f.schedule = any (names)));
end
$$;
