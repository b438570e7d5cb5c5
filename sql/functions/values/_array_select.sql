-- _array_select: returns the elements at the given indexes, in that order. If either argument is
-- null, it returns elements unchanged.
create or replace function _array_select(elements anyarray, indexes bigint[])
returns anyarray
language plpgsql
immutable
set search_path from current
as $$
begin
  if num_nulls(elements, indexes) > 0 then
    return elements;
  end if;
  return array(
    select elements[p.idx] from unnest(indexes) with ordinality p (idx, n) order by p.n);
end
$$;
