-- _array_bounds: returns array_dims, but '[1:]' for an empty array. Only a null array gives null.
create or replace function _array_bounds(items anyarray)
returns text
language plpgsql
immutable
set search_path from current
as $$
begin
  return case when items is not null then coalesce(array_dims(items), '[1:]') end;
end
$$;
