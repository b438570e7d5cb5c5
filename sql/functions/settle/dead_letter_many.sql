-- dead_letter_many: fails several jobs permanently and returns an outcome for each.
--
-- Locks:  the job rows, in id order; as _cancel_superseded and _dead_letter_jobs.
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
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  batch record;
  last integer;
  failed bigint[];
  last_errors text[];
  has_keys boolean;
  cancelled bigint[];
  dead bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('dead_letter_many');
  end if;
  -- Check and sort the batch.
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(errors)], '{errors}');
  batch := _sort_batch(job_ids);

  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome
      from dead_letter_many(job_ids[i:last], tokens[i:last], errors[i:last]) x;
    end loop;
    return;
  end if;

  -- Lock the jobs that have a valid lease.
  select coalesce(array_agg(x.id order by x.id), '{}'), array_agg(x.error order by x.id),
    bool_or(x.dedup_key is not null)
  into failed, last_errors, has_keys
  from (
    select j.id, j.dedup_key,
      coalesce(errors[_input_index(j.id, batch.ids, batch.indexes)], 'failed') as error
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;

  -- Record the errors while the jobs still have their rows, and then dead-letter the jobs.
  perform _record_errors(failed, last_errors);
  dead := failed;
  if has_keys then
    cancelled := _cancel_superseded(failed, last_errors);
    dead := coalesce(_without_ids(failed, cancelled), '{}');
    last_errors := array(
      select last_errors[width_bucket(u.id, failed)] from unnest(dead) u (id) order by u.id);
  end if;
  perform _dead_letter_jobs(dead, 'failed', last_errors);

  -- Report the outcomes in input order.
  return query
  select u.ordinal, u.job_id,
    case
      when _is_in_sorted(u.job_id, dead) then 'dead'
      when u.job_id = any (cancelled) then 'cancelled'
      else _lost_or_gone(u.job_id)
    end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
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
