-- _fail_attempts: locks the jobs of a batch that have a valid lease, records their errors, and
-- ends those that get no further attempt. It returns the ids of the dead and the cancelled jobs.
--
-- Locks:  the job rows, in id order; as _record_errors, _cancel_superseded and _dead_letter_jobs.
-- Notes:  ids and indexes come from _sort_batch. The other arrays are the arguments of retry_many.
create or replace function _fail_attempts(
  ids bigint[],
  indexes integer[],
  tokens bigint[],
  errors text[],
  clock timestamptz,
  out dead bigint[],
  out cancelled bigint[]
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
  has_keys boolean;
begin
  select
    array_agg(x.id order by x.id),
    array_agg(x.error order by x.id),
    array_agg(x.id order by x.id) filter (where x.out_of_attempts),
    bool_or(x.dedup_key is not null)
  into failed, failed_errors, dead, has_keys
  from (
    select j.id, j.dedup_key, errors[_input_index(j.id, ids, indexes)] as error,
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
  if has_keys then
    cancelled := _cancel_superseded(failed, failed_errors);
    dead := _without_ids(dead, cancelled);
  end if;
  if dead is not null then
    perform _dead_letter_jobs(dead, 'max attempts exceeded', array(
      select failed_errors[width_bucket(u.id, failed)] from unnest(dead) u (id) order by u.id));
  end if;
end
$$;
