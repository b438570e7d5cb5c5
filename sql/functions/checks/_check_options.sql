-- _check_options: rejects unknown keys in an options object.
--
-- Raises: 22023 if it is not a JSON object; JQ005 for an unknown key.
-- Notes:  `options` lets a function gain arguments without changing its signature. The caller
--         first removes the keys that it knows.
create or replace function _check_options(options jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  key text;
begin
  if options is null or options = '{}' then
    return;
  end if;
  if jsonb_typeof(options) <> 'object' then
    raise exception 'options must be a JSON object' using errcode = '22023';
  end if;
  select k into key from jsonb_object_keys(options) k limit 1;
  if found then
    raise exception 'unknown option'
      using errcode = 'JQ005',
        detail = format('option "%s"', left(key, 200)),
        hint = coalesce(_setting_hint(key), (
          select format(
            'Check its spelling and the version of the schema.'
              ' Options of jobs: %s. Options of queues: %s.',
            string_agg(o.name, ', ' order by o.name) filter (where 'jobs' = any (o.applies_to)),
            string_agg(o.name, ', ' order by o.name) filter (where 'queues' = any (o.applies_to)))
          from _known_options() o));
  end if;
end
$$;
