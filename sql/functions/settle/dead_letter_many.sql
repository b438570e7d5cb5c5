-- dead_letter_many: fails several jobs permanently and returns an outcome for each.
--
-- Locks:  as _settle_failures.
-- Raises: 22023 if job_ids or tokens contains a null, or the arrays differ in length.
create or replace function dead_letter_many(
  job_ids bigint[],
  tokens bigint[],
  errors text[] default null
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('dead_letter_many');
  end if;
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(errors)], '{errors}');
  return query
  select generate_series(1, cardinality(job_ids)::bigint), unnest(job_ids),
    unnest(_settle_failures(job_ids, tokens, errors, null, is_final => true));
end
$$;

comment on function dead_letter_many is $comment$
Fails several jobs permanently.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in
`dead_letter`. A stale item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  errors: The error text of each job. Null means `failed`.

Errors: 22023.

Example:
  select * from pgq_sql.dead_letter_many(
    job_ids => '{1}', tokens => '{1}', errors => array['no such address']);
  -- 1 | 1 | dead
$comment$;
