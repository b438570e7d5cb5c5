-- release_many: releases several jobs and returns an outcome for each.
--
-- Locks:  the job rows, in id order; as _end_leases and _cancel_superseded.
-- Raises: 22023 for a null job id or token, arrays of different lengths, or an invalid delay.
create or replace function release_many(
  job_ids bigint[],
  tokens bigint[],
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
  held record;
  released bigint[];
  cancelled bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('release_many');
  end if;
  perform _check_settle_arrays(job_ids, tokens, array[_array_bounds(delays)], '{delays}');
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
      from release_many(job_ids[i:last], tokens[i:last], delays[i:last]) x;
    end loop;
    return;
  end if;

  select array_agg(x.id) as ids, array_agg(x.delay) as delays,
    bool_or(x.dedup_key is not null) as has_keys
  into held
  from (
    select j.id, j.dedup_key,
      coalesce(delays[_input_index(j.id, batch.ids, batch.indexes)], '0') as delay
    from job j
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    order by j.id
    -- Unlike FOR UPDATE, this does not wait for require_lease.
    for no key update
  ) x;
  released := _end_leases(held.ids, held.delays, null, refunded => held.ids);
  if held.has_keys then
    cancelled := _cancel_superseded(released, null);
  end if;
  perform _notify_job_queues(released);

  return query
  select u.ordinal, u.job_id,
    case
      when u.job_id = any (cancelled) then 'cancelled'
      when _is_in_sorted(u.job_id, released) then 'released'
      else _lost_or_gone(u.job_id)
    end
  from unnest(job_ids) with ordinality u(job_id, ordinal);
end
$$;

comment on function release_many is $comment$
Puts several jobs back in their queues without using an attempt.

Returns one row per item in input order, with `ordinal` counted from 1 and `outcome` as in
`release`. A stale item does not affect the others.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.
  delays: How long from now each job is due. Null means at once.

Errors: 22023.

Example:
  select * from pgq_sql.release_many(job_ids => '{1}', tokens => '{1}');
  -- 1 | 1 | released
$comment$;
