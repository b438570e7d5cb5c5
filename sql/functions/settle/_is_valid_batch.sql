-- _is_valid_batch: returns whether job_ids and tokens are non-empty arrays that
-- _check_settle_arrays accepts.
create or replace function _is_valid_batch(job_ids bigint[], tokens bigint[])
returns boolean
language sql
immutable
return case
  -- array_position raises an error for an array with several dimensions.
  when array_dims(job_ids) = array_dims(tokens)
    and array_ndims(job_ids) = 1
    and array_lower(job_ids, 1) = 1
  then array_position(job_ids, null) is null and array_position(tokens, null) is null
  else false
end;
