-- Changes the declaration `name constant integer := N` of a function until the test rolls back, so
-- that a few jobs exceed the limit. Another test must cover the real value.
--
-- It edits the installed definition, so it keeps a mutant. doctor reports the function as changed.
create function pg_temp.set_constant(routine regproc, name text, value integer)
returns void language plpgsql as $$
declare
  definition constant text := pg_get_functiondef(routine);
  declaration constant text := format('(\m%s constant integer := )\d+;', name);
begin
  if definition !~ declaration then
    raise exception '% has no integer constant %', routine, name;
  end if;
  execute regexp_replace(definition, declaration, format('\1%s;', value));
end
$$;
