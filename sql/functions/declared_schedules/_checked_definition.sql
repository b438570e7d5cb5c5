-- _checked_definition: calls _checked_schedule with the arguments in a JSON object.
--
-- Raises: as _checked_schedule; JQ005 for a key that is not an argument.
create or replace function _checked_definition(
  definition jsonb,
  out given schedule,
  out options jsonb
)
language plpgsql
volatile
set search_path from current
as $$
declare
  arguments constant jsonb :=
    to_jsonb(jsonb_populate_record(given, '{}')) - _schedule_state_columns();
  unknown constant text := (
    select min(k) from jsonb_object_keys(definition - 'options') k where not arguments ? k);
  checked record;
begin
  if unknown is not null then
    raise exception 'unknown argument of a schedule'
      using errcode = 'JQ005',
        detail = format('key "%s"', left(unknown, 200)),
        hint = concat_ws(' ', _setting_hint(unknown), 'Use the arguments of schedule.');
  end if;
  given := jsonb_populate_record(given, definition);
  -- A payload can be JSON's null.
  given.payload := coalesce(definition -> 'payload', '{}');
  checked := _checked_schedule(given, coalesce(nullif(definition -> 'options', 'null'), '{}'));
  given := checked.given;
  options := checked.options;
end
$$;
