-- _check_arrays: rejects parallel arrays whose indexes do not correspond.
--
-- Raises: 22023 unless all have one dimension, start at index 1 and have the same length.
-- Notes:  bounds holds the _array_bounds of each named array, or null if it was omitted.
create or replace function _check_arrays(names text[], bounds text[])
returns void
language plpgsql
immutable
set search_path from current
as $$
declare
  lengths text[];
begin
  if bounds[1] like '[1:%' and bounds[1] not like '%][%'
    and (bounds[1] <> any (bounds)) is not true
  then
    return;
  end if;
  for i in 1..cardinality(bounds) loop
    if bounds[i] !~ '^.1:[0-9]*.$' then
      raise exception '% must be a one-dimensional array that starts at index 1', names[i]
        using errcode = '22023',
          detail = format('its bounds are %s', bounds[i]),
          hint = 'A slice such as items[:] starts at index 1.';
    end if;
    lengths[i] := coalesce(substring(bounds[i] from ':([0-9]+)'), '0');
    if bounds[i] <> bounds[1] then
      raise exception '% has % % but % has %',
        names[1], lengths[1], case lengths[1] when '1' then 'element' else 'elements' end,
        names[i], lengths[i]
        using errcode = '22023';
    end if;
  end loop;
end
$$;
