-- _boolean_option: returns the value of a boolean option, or false if it is absent.
--
-- Raises: 22023 for any other value, including null.
create or replace function _boolean_option(options jsonb, name text)
returns boolean
language plpgsql
immutable
set search_path from current
as $$
begin
  if jsonb_typeof(options -> name) <> 'boolean' then
    raise exception '% must be true or false', name using errcode = '22023';
  end if;
  return (options -> name = 'true') is true;
end
$$;
