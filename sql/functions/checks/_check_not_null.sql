-- _check_not_null: rejects a null argument.
--
-- Raises: 22023.
create or replace function _check_not_null(name text, value anyelement)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if value is null then
    raise exception '% must not be null', name using errcode = '22023';
  end if;
end
$$;
