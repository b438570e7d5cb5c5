-- heartbeat_many: renews several leases and returns an outcome for each.
--
-- Locks:  the job rows, in id order.
-- Raises: 22023 for a null job id or token, arrays of different lengths, or an invalid duration.
-- Notes:  Neither lease_until nor progress is indexed, so this is a HOT update.
--         The first heartbeat of an attempt records its start.
create or replace function heartbeat_many(
  job_ids bigint[],
  tokens bigint[],
  extends interval[] default null,
  progresses jsonb[] default null
)
returns table (
  ordinal bigint,
  job_id bigint,
  outcome text,
  lease_until timestamptz,
  observed_at timestamptz
)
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
  done bigint[];
  deadlines timestamptz[];
  too_large bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('heartbeat_many');
  end if;
  perform _check_settle_arrays(
    job_ids, tokens, array[_array_bounds(extends), _array_bounds(progresses)],
    '{extends,progresses}');
  perform _check_lease('extend', e) from unnest(extends) e;
  too_large := array(
    select u.id from unnest(job_ids, progresses) u (id, progress)
    where octet_length(u.progress::text) > 65536);
  batch := _sort_batch(job_ids);
  -- A batch that is large or repeats an id is settled in slices. They follow the input order, so
  -- all jobs are first locked in id order.
  if batch.slice is not null then
    perform _lock_batch(job_ids, tokens);
    for i in 1..cardinality(job_ids) by batch.slice loop
      last := i + batch.slice - 1;
      return query
      select x.ordinal + i - 1, x.job_id, x.outcome, x.lease_until, x.observed_at
      from heartbeat_many(job_ids[i:last], tokens[i:last], extends[i:last], progresses[i:last]) x;
    end loop;
    return;
  end if;

  with updated as (
    update job j
    set lease_until = least(
        clock + coalesce(
          _fixed_interval(extends[_input_index(j.id, batch.ids, batch.indexes)]),
          j.visibility_timeout,
          (select q.visibility_timeout from queue q where q.version = j.settings)),
        (select r.deadline from run_limit r where r.job_id = j.id and r.token = j.token)),
      progress = coalesce(
        progresses[_input_index(j.id, batch.ids, batch.indexes)], j.progress)
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
      and j.id <> all (too_large)
    returning j.id, j.lease_until, (
      -- The subquery sees the lease as it was before the update.
      select _record_start(o.id, o.token, s.started_at)
      from job o, _attempt_start(o) s
      where o.id = j.id
        and not exists (
          select from attempt_start x where x.job_id = j.id and x.token = j.token offset 0))
  )
  select coalesce(array_agg(u.id order by u.id), '{}'), array_agg(u.lease_until order by u.id)
  into done, deadlines
  from updated u;

  return query
  select u.ordinal, u.job_id,
    case when _is_in_sorted(u.job_id, done) then 'extended'
      when u.job_id = any (too_large) then 'progress too large'
      else _lost_or_gone(u.job_id) end,
    case when _is_in_sorted(u.job_id, done)
      then deadlines[width_bucket(u.job_id, done)] end,
    clock
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function heartbeat_many is $comment$
Renews several leases.

Returns one row per item in input order, with `ordinal` counted from 1 and the columns of
`heartbeat`. A stale or rejected item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  extends: How long from now each lease ends. Null selects the job's visibility timeout.
  progresses: The progress of each job. Null keeps the previous value. If one exceeds 65536 bytes,
    its outcome is `progress too large` and that lease is not renewed.

Errors: 22023.

Example:
  select job_id, outcome from pgq_sql.heartbeat_many(job_ids => '{1}', tokens => '{1}');
  -- 1 | extended
$comment$;
