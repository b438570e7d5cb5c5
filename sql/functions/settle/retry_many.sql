-- retry_many: retries several failed jobs and returns an outcome for each.
--
-- Locks:  the job rows, in id order; as _register_job_lanes and _dead_letter_jobs.
-- Raises: 22023 for a null job id or token, arrays of different lengths, or an invalid delay.
-- Notes:  All rows are locked first. Locking the exhausted jobs and the others separately could
--         deadlock with heartbeat_many. A retried job gets a new run_at because claims do not scan
--         below the watermark.
create or replace function retry_many(
  job_ids bigint[],
  tokens bigint[],
  errors text[] default null,
  delays interval[] default null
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
  failed_errors text[];
  out_of_attempts bigint[];
  last_errors text[];
  stamp timestamptz;
  done bigint[];
  ambiguous bigint[];
begin
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(errors), _array_bounds(delays)], '{errors,delays}');
  perform _check_duration('delay', d) from unnest(delays) d;
  batch := _sort_batch(job_ids);
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome
      from retry_many(job_ids[i:last], tokens[i:last], errors[i:last], delays[i:last]) x;
    end loop;
    return;
  end if;

  select
    array_agg(x.id order by x.id),
    array_agg(x.error order by x.id),
    array_agg(x.id order by x.id) filter (where x.out_of_attempts),
    array_agg(x.error order by x.id) filter (where x.out_of_attempts)
  into failed, failed_errors, out_of_attempts, last_errors
  from (
    select j.id, errors[batch.indexes[width_bucket(j.id, batch.ids)]] as error,
      j.attempt >= coalesce(
        j.max_attempts,
        (select q.max_attempts from queue q where q.version = j.settings)) as out_of_attempts
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
      and j.lease_until > clock
    order by j.id
    for update of j
  ) x;
  perform _record_errors(failed, failed_errors);
  if out_of_attempts is not null then
    perform _dead_letter_jobs(out_of_attempts, 'max attempts exceeded', last_errors);
  end if;

  stamp := _register_job_lanes(batch.ids);
  with updated as (
    update job j
    set run_at = stamp + coalesce(
        _fixed_interval(delays[batch.indexes[width_bucket(j.id, batch.ids)]]),
        _backoff(
          j.attempt,
          coalesce(j.retry_backoff, q.retry_backoff),
          coalesce(j.retry_factor, q.retry_factor),
          coalesce(j.retry_delay, q.retry_delay),
          _max_retry_delay(j.retry_delay, j.retry_max_delay, q),
          coalesce(j.retry_jitter, q.retry_jitter))),
      lease_until = null,
      resume_at = case when j.group_key is not null then coalesce(j.resume_at, j.run_at) end,
      turn = case when j.turn is not null then _turn_holds_slot()
        when j.children = 0 and _has_outlasted_children(j.id) then _turn_queued() end,
      children = case when j.children = 0 and _has_outlasted_children(j.id) then null
        else j.children end,
      worker = null,
      last_error = coalesce(
        left(errors[batch.indexes[width_bucket(j.id, batch.ids)]], 8192), j.last_error)
    from queue q
    where q.version = j.settings
      and j.id = any (batch.ids)
      and j.token = tokens[batch.indexes[width_bucket(j.id, batch.ids)]]
      and j.lease_until > clock
    returning j.id, j.last_error
  )
  select coalesce(array_agg(u.id order by u.id), '{}'),
    array_agg(u.id) filter (where _may_be_suspect(u.last_error))
  into done, ambiguous
  from updated u;
  if ambiguous is not null then
    perform _record_reported_failures(ambiguous);
  end if;
  perform _notify_job_queues(done);

  return query
  select u.ordinal, u.job_id,
    case
      when done[width_bucket(u.job_id, done)] = u.job_id then 'retried'
      when u.job_id = any (out_of_attempts) then 'dead'
      else _lost_or_gone(u.job_id)
    end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function retry_many is $comment$
Schedules another attempt of several failed jobs.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in `retry`.
A stale item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  errors: The error text of each job. Null keeps the job's last error.
  delays: How long from now each job is due. Null selects the job's backoff.

Errors: 22023.

Example:
  select * from pgq_sql.retry_many(
    job_ids => '{1}', tokens => '{1}', errors => array['connection refused']);
  -- 1 | 1 | retried
$comment$;
