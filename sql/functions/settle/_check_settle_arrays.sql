-- _check_settle_arrays: validates the arrays of a batch to settle.
--
-- Raises: as _check_arrays; 22023 if job_ids or tokens is null or contains a null.
-- Notes:  others holds the _array_bounds of the optional arrays, and names their argument names.
create or replace function _check_settle_arrays(
  job_ids bigint[],
  tokens bigint[],
  others text[],
  names text[]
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
    raise exception 'job_ids and tokens must not contain nulls' using errcode = '22023';
  end if;
end
$$;
