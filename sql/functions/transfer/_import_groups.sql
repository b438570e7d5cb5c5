-- _import_groups: applies the pauses, own limits and recent starts of the groups of new queues.
--
-- Locks:  as set_group_limits and pause_group.
-- Raises: 22023 for a value that those functions reject.
-- Notes:  An existing queue keeps its settings, which include those of its groups.
--         No start is dated in the future, because the clock of the source may be ahead.
create or replace function _import_groups(existing bigint[])
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  given record;
  given_line bigint;
begin
  for given in
    select l.line, q.name, r.group_key, r.group_limit, r.rate_limit, r.rate_interval, r.paused_until
    from import_line l, jsonb_populate_record(null::group_setting, l.fields) r,
      _find_queue(l.fields ->> 'queue') q
    where l.type = 'group_setting' and q.id <> all (existing)
    order by l.line
  loop
    given_line := given.line;
    perform set_group_limits(
      given.name, given.group_key, given.group_limit, given.rate_limit, given.rate_interval);
    perform pause_group(given.name, given.group_key, given.paused_until)
    where given.paused_until is not null;
  end loop;

  insert into group_throttle (queue_id, group_key, counted_until, started_at, starts)
  select q.id, r.group_key, least(r.started_at[cardinality(r.starts)], clock) + g.rate_interval,
    array(select least(u.at, clock) from unnest(r.started_at) u (at)), r.starts
  from import_line l, jsonb_populate_record(null::group_throttle, l.fields) r,
    _find_queue(l.fields ->> 'queue') q, _group_limits(q, r.group_key, clock) g
  where l.type = 'group_starts' and q.id <> all (existing);
exception when invalid_parameter_value then
  declare
    detail text;
    hint text;
  begin
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception 'line %: %', given_line, sqlerrm
      using errcode = '22023', detail = detail, hint = hint;
  end;
end
$$;
