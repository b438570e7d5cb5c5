-- _check_settle_arrays: refuses arrays that do not describe one item per place.
--
-- Locks:  none.
-- Raises: 22023 for null arrays, null ids or tokens, several dimensions, unequal lengths, and
--         arrays that do not count from 1: the places of an item would not agree.
create or replace function _check_settle_arrays(
  job_ids bigint[],
  tokens bigint[],
  others text[] default '{}',
  names text[] default '{an optional array,an optional array}'
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if job_ids is null or tokens is null then
    raise exception 'job_ids and tokens must not be null' using errcode = '22023';
  end if;
  perform _check_arrays(
    array['job_ids', 'tokens'] || names,
    array[_array_bounds(job_ids), _array_bounds(tokens)] || others);
  if array_position(job_ids, null) > 0 or array_position(tokens, null) > 0 then
    raise exception 'job_ids and tokens must not hold nulls' using errcode = '22023';
  end if;
end
$$;

comment on function _check_settle_arrays is
  'Refuses item arrays with nulls, of unequal length or not counted from 1 (22023); `others` are '
  'the _array_bounds of further arrays, null for those not given. Private.';
