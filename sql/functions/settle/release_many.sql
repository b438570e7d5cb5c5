-- release_many: releases several jobs and returns an outcome for each.
--
-- Locks:  the job rows, in id order; as _register_job_lanes and _cancel_superseded.
-- Raises: 22023 for a null job id or token, arrays of different lengths, or an invalid delay.
-- Notes:  Only attempt is decremented. The fencing token must never decrease.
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
  stamp timestamptz;
  done bigint[];
  has_keys boolean;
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

  stamp := _register_job_lanes(batch.ids);
  with updated as (
    update job j
    set run_at = _batch_clock(stamp)
        + coalesce(_fixed_interval(delays[_input_index(j.id, batch.ids, batch.indexes)]), '0'),
      attempt = j.attempt - 1,
      lease_until = null,
      -- A job in a group keeps its position and its slot.
      resume_at = case when j.group_key is not null then coalesce(j.resume_at, j.run_at) end,
      turn = case
        when j.turn is not null then _turn_holds_slot()
        -- A parent that a wait woke early has children = 0. If its children have ended since, the
        -- next claim must evaluate it again, so that its handler learns of them.
        when j.children = 0 and _has_outlasted_children(j.id) then _turn_queued() end,
      children = case when j.children = 0 and _has_outlasted_children(j.id) then null
        else j.children end,
      worker = null
    where j.id = any (batch.ids)
      and j.token = tokens[_input_index(j.id, batch.ids, batch.indexes)]
      and j.lease_until > clock
    returning j.id, j.dedup_key
  )
  select coalesce(array_agg(u.id order by u.id), '{}'), bool_or(u.dedup_key is not null)
  into done, has_keys
  from updated u;
  if has_keys then
    cancelled := _cancel_superseded(done, null);
  end if;
  perform _notify_job_queues(done);

  return query
  select u.ordinal, u.job_id,
    case
      when u.job_id = any (cancelled) then 'cancelled'
      when _is_in_sorted(u.job_id, done) then 'released'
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
