-- _is_own_function: returns whether a signature, as in table routine, is in _own_objects.
--
-- Notes:  Each call reads the whole list. _schema_functions tests all functions at once.
create or replace function _is_own_function(signature text)
returns boolean
language plpgsql
immutable
set search_path from current
as $$
begin
  return exists (
    select from _own_objects() o
    where o.kind = 'function' and o.name = replace(signature, '"', ''));
end
$$;
