-- _settle_failures: fails the current attempts of a batch, and returns the outcomes in input order.
-- A job dies if it has no attempt left, or with `is_final`. Otherwise it is retried.
--
-- Locks:  the job rows, in id order; as _record_errors, _cancel_superseded, _dead_letter_jobs,
--         _end_leases and _record_reported_failures.
-- Notes:  The arrays are the arguments of retry_many, and have passed its checks.
create or replace function _settle_failures(
  job_ids bigint[],
  tokens bigint[],
  errors text[],
  delays interval[],
  is_final boolean
)
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  batch constant record := _sort_batch(job_ids);
  last integer;
  outcomes text[];
  failed record;
  cancelled bigint[];
  retried bigint[];
begin
  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      outcomes := outcomes || _settle_failures(
        job_ids[i:last], tokens[i:last], errors[i:last], delays[i:last], is_final);
    end loop;
    return outcomes;
  end if;

  -- 1. Lock all jobs that have a valid lease. If the later stages locked their own jobs, they could
  -- deadlock with heartbeat_many.
  select array_agg(x.id) as ids, array_agg(x.error) as errors, array_agg(x.delay) as delays,
    array_agg(x.id) filter (where is_final or x.out_of_attempts) as dead,
    array_agg(x.id) filter (where _may_be_suspect(coalesce(x.error, x.last_error))) as ambiguous,
    bool_or(x.dedup_key is not null) as has_keys
  into failed
  from (
    select j.id, j.dedup_key, j.last_error,
      coalesce(
        errors[_input_index(j.id, batch.ids, batch.indexes)],
        case when is_final then 'failed' end) as error,
      delays[_input_index(j.id, batch.ids, batch.indexes)] as delay,
      j.attempt >= coalesce(
        j.max_attempts,
        (select q.max_attempts from queue q where q.version = j.settings)) as out_of_attempts
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;

  -- 2. Record the errors while the jobs still have their rows.
  perform _record_errors(failed.ids, failed.errors);

  -- 3. End the jobs that get no further attempt. One that has a successor is cancelled.
  if failed.has_keys then
    cancelled := _cancel_superseded(failed.ids, failed.errors);
    failed.dead := _without_ids(failed.dead, cancelled);
  end if;
  if failed.dead is not null then
    perform _dead_letter_jobs(
      failed.dead, case when is_final then 'failed' else 'max attempts exceeded' end, array(
        select failed.errors[width_bucket(u.id, failed.ids)] from unnest(failed.dead) u (id)));
  end if;

  -- 4. Retry the others.
  if not is_final then
    retried := _end_leases(failed.ids, failed.delays, failed.errors, refunded => null);
    -- These jobs have the error text of an expired lease, but must not count as crashed.
    if failed.ambiguous is not null then
      perform _record_reported_failures(failed.ambiguous);
    end if;
    perform _notify_job_queues(retried);
  end if;

  return array(
    select case
      when _is_in_sorted(u.id, retried) then 'retried'
      when _is_in_sorted(u.id, failed.dead) then 'dead'
      when _is_in_sorted(u.id, cancelled) then 'cancelled'
      else _lost_or_gone(u.id)
    end
    from unnest(job_ids) u (id));
end
$$;
