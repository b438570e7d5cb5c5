-- _record_failed_attempts: locks the jobs of a batch that have a valid lease, and records their
-- errors. It returns those without another attempt, in id order, or nulls if there are none.
--
-- Locks:  the job rows, in id order; as _record_errors.
-- Raises: nothing.
-- Notes:  ids and indexes come from _sort_batch. The other arrays are the arguments of retry_many.
create or replace function _record_failed_attempts(
  ids bigint[],
  indexes integer[],
  tokens bigint[],
  errors text[],
  clock timestamptz,
  out exhausted_ids bigint[],
  out exhausted_errors text[]
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  failed bigint[];
  failed_errors text[];
begin
  select
    array_agg(x.id order by x.id),
    array_agg(x.error order by x.id),
    array_agg(x.id order by x.id) filter (where x.out_of_attempts),
    array_agg(x.error order by x.id) filter (where x.out_of_attempts)
  into failed, failed_errors, exhausted_ids, exhausted_errors
  from (
    select j.id, errors[_input_index(j.id, ids, indexes)] as error,
      j.attempt >= coalesce(
        j.max_attempts,
        (select q.max_attempts from queue q where q.version = j.settings)) as out_of_attempts
    from job j
    where j.id = any (ids)
      and j.token = tokens[_input_index(j.id, ids, indexes)]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;
  perform _record_errors(failed, failed_errors);
end
$$;
