-- _is_ascending: returns whether no id is less than the one before it.
create or replace function _is_ascending(ids bigint[])
returns boolean
language plpgsql
immutable
set search_path from current
as $$
declare
  id bigint;
  previous bigint;
begin
  foreach id in array ids loop
    if id < previous then
      return false;
    end if;
    previous := id;
  end loop;
  return true;
end
$$;
