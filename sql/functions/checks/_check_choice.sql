-- _check_choice: rejects a value that is not one of the choices. Null is accepted.
--
-- Raises: 22023.
create or replace function _check_choice(what text, value text, choices text[])
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if value <> all (choices) then
    raise exception 'unknown %', what
      using errcode = '22023',
        detail = format('%s = "%s"', what, left(value, 200)),
        hint = format('Valid values are: %s.', array_to_string(choices, ', '));
  end if;
end
$$;
