-- _set_queue_options: stores validated queue options, and returns whether any changed.
--
-- Locks:  as _require_limits; the rows of queue_option. The caller has called _lock_queue_table.
-- Raises: as _require_limits.
-- Notes:  An option is removed if its value is JSON null, or if reset names it and it has no value.
--         max_crashes gets its default instead. A queue without that option or group_rate_limit has
--         no such limit, so unlimited() removes them.
create or replace function _set_queue_options(queue_id bigint, options jsonb, reset text[])
returns boolean
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_column
declare
  limits text[];
  removed boolean;
begin
  if options ->> 'max_run_time' is not null or options['limits'] not in ('null', '[]') then
    -- This flag makes the queue's claims read these options; see _lane_has_side_rows.
    perform _add_lane(_lane_id(_set_queue_options.queue_id), linked => true);
  end if;
  if options['limits'] <> 'null' then
    -- Claims take the locks of the limits in this order.
    limits := array(
      select distinct jsonb_array_elements_text(options['limits']) collate "C" order by 1);
    perform _require_limits(limits);
    options['limits'] := coalesce(to_jsonb(nullif(limits, '{}')), 'null');
  end if;
  if options['group_rate_limit'] = to_jsonb(unlimited()) then
    options['group_rate_limit'] := 'null';
  end if;
  if options['max_crashes'] = to_jsonb(unlimited()) then
    options['max_crashes'] := 'null';
  elsif coalesce(options['max_crashes'] = 'null', 'max_crashes' = any (reset)) then
    options['max_crashes'] := '6';
  end if;
  delete from queue_option o
  where o.queue_id = _set_queue_options.queue_id
    and coalesce(options -> o.name = 'null', o.name = any (reset));
  removed := found;
  insert into queue_option as o (queue_id, name, value)
  select _set_queue_options.queue_id, e.key, e.value
  from jsonb_each(options) e
  where e.value <> 'null'
  on conflict (queue_id, name) do update set value = excluded.value where o.value <> excluded.value;
  return removed or found;
end
$$;
