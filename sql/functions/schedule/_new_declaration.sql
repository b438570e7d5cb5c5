-- _new_declaration: validates a list of schedules and returns its row for schedule_declaration.
--
-- Raises: 22023.
create or replace function _new_declaration(application text, schedules jsonb[], queues text[])
returns schedule_declaration
language plpgsql
stable
set search_path from current
as $$
declare
  names constant text[] := array(select d ->> 'name' from unnest(schedules) d);
  sorted_queues constant text[] := array(select q from unnest(queues) q order by q collate "C");
  list schedule_declaration;
begin
  if not coalesce(octet_length(application) between 1 and 200, false) then
    raise exception 'application must have 1 to 200 bytes' using errcode = '22023';
  end if;
  if schedules is null or cardinality(queues) = 0 then
    raise exception 'schedules must not be null, and queues must not be empty'
      using errcode = '22023';
  end if;
  if cardinality(names) <> (select count(distinct n collate "C") from unnest(names) n) then
    raise exception 'each schedule must be an object with a name of its own'
      using errcode = '22023';
  end if;

  list.application := application;
  list.queues := queues;
  list.schedules := names;
  list.digest := _json_digest(jsonb_build_array(
    (select jsonb_object_agg(d ->> 'name', d) from unnest(schedules) d), sorted_queues));
  list.outline := _json_digest(jsonb_build_array(
    (select jsonb_object_agg(d ->> 'name', d - 'payload' - 'headers') from unnest(schedules) d),
    sorted_queues));
  return list;
end
$$;
