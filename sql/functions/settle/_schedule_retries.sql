-- _schedule_retries: ends the valid leases of a batch and sets the time of each next attempt. It
-- returns the ids of those jobs in ascending order.
--
-- Locks:  as _register_job_lanes and _record_reported_failures. The caller has locked the jobs.
-- Notes:  ids and indexes come from _sort_batch. The other arrays are the arguments of retry_many.
create or replace function _schedule_retries(
  ids bigint[],
  indexes integer[],
  tokens bigint[],
  errors text[],
  delays interval[],
  clock timestamptz
)
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- Claims do not scan below the watermark, so even a retry without a delay needs a new run_at.
  stamp constant timestamptz := _register_job_lanes(ids);
  retried bigint[];
  ambiguous bigint[];
begin
  with updated as (
    update job j
    set run_at = _batch_clock(stamp) + coalesce(
        _fixed_interval(delays[_input_index(j.id, ids, indexes)]),
        _backoff(
          j.attempt,
          coalesce(j.retry_backoff, q.retry_backoff),
          coalesce(j.retry_factor, q.retry_factor),
          coalesce(j.retry_delay, q.retry_delay),
          _max_retry_delay(j.retry_delay, j.retry_max_delay, q),
          coalesce(j.retry_jitter, q.retry_jitter))),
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
      worker = null,
      last_error = coalesce(left(errors[_input_index(j.id, ids, indexes)], 8192), j.last_error)
    from queue q
    where q.version = j.settings
      and j.id = any (ids)
      and j.token = tokens[_input_index(j.id, ids, indexes)]
      and j.lease_until > clock
    returning j.id, j.last_error
  )
  select coalesce(array_agg(u.id order by u.id), '{}'),
    array_agg(u.id) filter (where _may_be_suspect(u.last_error))
  into retried, ambiguous
  from updated u;

  -- These jobs have the error text of an expired lease, but must not count as crashed.
  if ambiguous is not null then
    perform _record_reported_failures(ambiguous);
  end if;
  return retried;
end
$$;
