-- _array_select: the elements of an array at some places, in that order; null for a null array. All of them
-- if places is null.
--
-- Locks:  none.
-- Raises: nothing.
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

comment on function _array_select is 'Elements of an array at some places. Private.';
