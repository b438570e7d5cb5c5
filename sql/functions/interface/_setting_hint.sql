-- _setting_hint: returns a hint that says where a rejected setting belongs, or null if no public
-- function has an argument or option of that name.
--
-- Notes:  Where the field COLUMN is missing, as through a router, the Python package recognizes
--         the hint by its first words, "It is".
create or replace function _setting_hint(setting text)
returns text
language plpgsql
stable
set search_path from current
set jit = off
as $$
declare
  max_names constant integer := 8;
  argument_of text[];
  option_of text[];
begin
  -- Functions with options come first, because the rejected call is probably one of them. The
  -- options of a single function are declared only in the section "Options" of its comment.
  select
    array_agg(i.name order by 'options' <> all (p.proargnames), p.proname)
      filter (where setting = any (p.proargnames[1:p.pronargs])),
    array_agg(i.name order by p.proname)
      filter (where strpos(section, E'\n  ' || setting || ': ') > 0)
  into argument_of, option_of
  from _interface() i
  join pg_proc p on p.proname = i.name::name
  cross join split_part(obj_description(p.oid, 'pg_proc'), E'\nOptions:', 2) section
  where p.pronamespace = (select c.relnamespace from pg_class c where c.oid = 'queue'::regclass);
  return nullif(concat_ws(' ',
    'It is a key in the options of '
      || coalesce((
        select array_to_string(o.applies_to, ' and ') || ', as in '
        from _known_options() o where o.name = setting), '')
      || array_to_string(option_of, ' and ') || '.',
    'It is an argument of ' || array_to_string(argument_of[1 : max_names], ', ')
      || case when cardinality(argument_of) > max_names then ' and others.' else '.' end), '');
end
$$;
