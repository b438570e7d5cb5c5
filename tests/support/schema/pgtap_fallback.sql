-- The pgTAP assertions that tests/sql uses, for machines without pgTAP. For tests only.
--
-- The functions keep no state: pgtap.py counts the result lines and compares them with the plan.
-- schema/test_pgtap.py checks that they pass and fail in the same cases as the real ones.

create function plan(assertions integer) returns text
return '1..' || assertions;

create function finish() returns setof text
language sql as 'select null::text where false';

-- Escapes the description, so that it cannot start a line or a TODO directive.
create function _result(passed boolean, description text, detail text) returns text
return concat(
  case when passed then 'ok' else 'not ok' end,
  ' - ' || translate(description, e'\n#', '  '),
  case when passed is not true then replace(e'\n' || detail, e'\n', e'\n# ') end);

create function ok(passed boolean, description text default null) returns text
return _result(passed, description, null);

create function skip(reason text, assertions integer default 1) returns text
return repeat('ok # SKIP ' || reason || e'\n', assertions);

create function "is"(have anyelement, want anyelement, description text default null)
returns text language plpgsql as $$
begin
  return tap._result(
    have is not distinct from want, description, format('have %L, want %L', have, want));
end $$;

create function isnt(have anyelement, other anyelement, description text default null)
returns text language plpgsql as $$
begin
  return tap._result(have is distinct from other, description, format('both are %L', have));
end $$;

create function matches(have text, pattern text, description text default null) returns text
return _result(have ~ pattern, description, format('%L does not match %L', have, pattern));

create function alike(have text, pattern text, description text default null) returns text
return _result(have like pattern, description, format('%L is not like %L', have, pattern));

create function cmp_ok(have anyelement, op text, want anyelement, description text default null)
returns text language plpgsql as $$
declare
  passed boolean;
begin
  execute format('select $1 %s $2', op) into passed using have, want;
  return tap._result(passed, description, format('expected %L %s %L', have, op, want));
end $$;

create function _rows(query text) returns setof text language plpgsql as $$
declare
  item record;
begin
  for item in execute query loop
    return next item::text;
  end loop;
end $$;

create function is_empty(query text, description text default null) returns text
return (select _result(count(*) = 0, description, string_agg(r, e'\n')) from _rows(query) r);

create function isnt_empty(query text, description text default null) returns text
return (select _result(count(*) > 0, description, 'no rows') from _rows(query));

-- Compares records rather than their text, so the column types must agree too.
create function results_eq(have text, want text, description text default null)
returns text language plpgsql as $$
declare
  have_rows refcursor;
  want_rows refcursor;
  have_row record;
  want_row record;
  have_found boolean;
  same boolean;
begin
  open have_rows for execute have;
  open want_rows for execute want;
  loop
    fetch have_rows into have_row;
    have_found := found;
    fetch want_rows into want_row;
    same := have_found = found and (not found or have_row is not distinct from want_row);
    exit when not (same and found);
  end loop;
  close have_rows;
  close want_rows;
  return tap._result(same, description, format('have %s, want %s', have_row::text, want_row::text));
exception when datatype_mismatch then
  return tap._result(false, description, sqlerrm);
end $$;

create function set_eq(have text, want text, description text default null) returns text
return is_empty(
  format(
    'with have as (%s), want as (%s)'
    ' (table have except table want) union all (table want except table have)', have, want),
  description);

create function results_eq(have text, want anyarray, description text default null)
returns text language sql as $$
  select tap.results_eq(have, format('select unnest(%L::%s)', want, pg_typeof(want)), description)
$$;

create function set_eq(have text, want anyarray, description text default null)
returns text language sql as $$
  select tap.set_eq(have, format('select unnest(%L::%s)', want, pg_typeof(want)), description)
$$;

create function lives_ok(query text, description text default null)
returns text language plpgsql as $$
begin
  execute query;
  return tap.ok(true, description);
exception when others then
  return tap._result(false, description, format('raised %s: %s', sqlstate, sqlerrm));
end $$;

-- A null code or message matches any.
create function throws_ok(
  query text, code text, message text default null, description text default null)
returns text language plpgsql as $$
begin
  execute query;
  return tap._result(false, description, 'raised no error');
exception when others then
  return tap._result(
    sqlstate = coalesce(code, sqlstate) and sqlerrm = coalesce(message, sqlerrm),
    description, format('raised %s: %s', sqlstate, sqlerrm));
end $$;

create function throws_like(query text, pattern text, description text default null)
returns text language plpgsql as $$
begin
  execute query;
  return tap._result(false, description, 'raised no error');
exception when others then
  return tap.alike(sqlerrm, pattern, description);
end $$;
