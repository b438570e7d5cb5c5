-- _import_limits: creates the missing named limits of an import, with their pauses and starts.
--
-- Locks:  as create_limit, in order of name; the locks of the new limits that have starts.
-- Raises: 22023 for a value that create_limit rejects.
-- Notes:  No start is dated in the future, because the clock of the source may be ahead.
create or replace function _import_limits()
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
    select l.line, r.name, r.amount, r.per, u.started_at, u.costs,
      (l.fields ->> 'paused_until')::timestamptz as until
    from import_line l, jsonb_populate_record(null::named_limit, l.fields) r,
      jsonb_populate_record(null::limit_usage, l.fields) u
    where l.type = 'named_limit'
    order by r.name
  loop
    given_line := given.line;
    continue when not create_limit(given.name, given.amount, given.per);
    insert into limit_pause select given.name, given.until where given.until > clock;
    continue when given.costs is null;
    perform pg_advisory_xact_lock(_named_limit_lock_key(given.name));
    -- drop_limit can leave a row of an earlier limit with this name.
    delete from limit_usage u where u.name = given.name;
    insert into limit_usage (name, seq, started_at, costs)
    select given.name, 1, array(select least(u.at, clock) from unnest(given.started_at) u (at)),
      given.costs;
  end loop;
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
