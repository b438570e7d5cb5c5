-- _check_bound: validates the number of rows that a count may read.
--
-- Raises: 22023 if bound is null or less than 1.
create or replace function _check_bound(bound integer)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if bound is null or bound < 1 then
    raise exception 'bound must be at least 1'
      using errcode = '22023', detail = format('bound = %s', bound);
  end if;
end
$$;
