-- _argument_path: returns a JSON path that finds an argument with the given value in a payload.
--
-- Notes:  Dots in the name separate the names of nested objects. In lax mode, each step also
--         applies to the elements of an array.
--         The depth is limited so that one deeply nested payload cannot exhaust the stack and make
--         every search fail.
create or replace function _argument_path(name text, value text)
returns jsonpath
language plpgsql
stable
set search_path from current
as $$
declare
  -- A JSON scalar is also a literal of a JSON path, so its text needs no further quoting.
  steps constant text := (
    select string_agg(to_jsonb(p.part)::text, '.' order by p.place)
    from unnest(string_to_array(name, '.')) with ordinality p (part, place));
  test constant text := (
    select string_agg('@ == ' || f.form::text, ' || ')
    from jsonb_array_elements(_argument_forms(value)) f (form));
begin
  return format('lax $.**{0 to 32}.%s ? (%s)', steps, test)::jsonpath;
end
$$;
