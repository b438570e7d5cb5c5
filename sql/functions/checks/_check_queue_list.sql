-- _check_queue_list: validates a list of queue names and patterns, and the arrays that parallel it.
--
-- Raises: 22023.
create or replace function _check_queue_list(
  queues text[],
  limits integer[] default null,
  by_group boolean[] default null
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if num_nulls(variadic queues) is distinct from 0 then
    raise exception 'queues must not be null or contain nulls' using errcode = '22023';
  end if;
  perform _check_arrays('{queues,limits,by_group}',
    array[_array_bounds(queues), _array_bounds(limits), _array_bounds(by_group)]);
end
$$;
