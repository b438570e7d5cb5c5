-- retry_many: retries several failed jobs and returns an outcome for each.
--
-- Locks:  the job rows, in id order; as _fail_attempts and _register_job_lanes.
-- Raises: 22023 for a null job id or token, arrays of different lengths, or an invalid delay.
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
  failed record;
  retried bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('retry_many');
  end if;
  -- Check and sort the batch.
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(errors), _array_bounds(delays)], '{errors,delays}');
  perform _check_duration('delay', d) from unnest(delays) d;
  batch := _sort_batch(job_ids);

  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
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

  -- Lock all jobs, record their errors, and end those that get no further attempt. If the next
  -- stage locked its own jobs, it could deadlock with heartbeat_many.
  failed := _fail_attempts(batch.ids, batch.indexes, tokens, errors, clock);

  -- Schedule the jobs that remain, and notify idle consumers.
  retried := _schedule_retries(batch.ids, batch.indexes, tokens, errors, delays, clock);
  perform _notify_job_queues(retried);

  -- Report the outcomes in input order.
  return query
  select u.ordinal, u.job_id,
    case
      when _is_in_sorted(u.job_id, retried) then 'retried'
      when u.job_id = any (failed.dead) then 'dead'
      when u.job_id = any (failed.cancelled) then 'cancelled'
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
