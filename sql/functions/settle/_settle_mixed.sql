-- _settle_mixed: applies a different action to each job and returns the outcomes in input order.
--
-- Locks:  the job rows, in id order; as the batch function of each action.
-- Raises: 22023 for an unknown action; as the batch functions.
-- Notes:  resent marks the items of an earlier call whose reply the worker did not receive.
create or replace function _settle_mixed(
  job_ids bigint[],
  tokens bigint[],
  actions text[],
  results jsonb[],
  errors text[],
  delays interval[],
  resent boolean[],
  error_details jsonb[]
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
  oversized bigint[];
  sorted record;
  batch record;
  positions bigint[];
  outcomes text[];
begin
  perform _check_settle_arrays(job_ids, tokens,
    array[_array_bounds(actions), _array_bounds(results), _array_bounds(errors),
      _array_bounds(delays), _array_bounds(resent), _array_bounds(error_details)],
    '{actions,results,errors,delays,resent,error_details}');
  -- A job whose result is too large is acked without it, because its work is done.
  oversized := case when results is not null then _oversized_results(job_ids, results) end;

  -- Each action locks its own jobs in id order, but two actions together could deadlock with
  -- heartbeat_many. With several actions, all jobs are therefore locked first.
  if (select count(distinct coalesce(a, 'ack')) from unnest(actions) a) > 1 then
    select array_agg(u.id order by u.id, u.token) as ids,
      array_agg(u.token order by u.id, u.token) as tokens
    into sorted
    from unnest(job_ids, tokens) u (id, token);
    perform
    from job j
    where j.id = any (sorted.ids)
      and j.token = sorted.tokens[width_bucket(j.id, sorted.ids)]
      and j.lease_until > _now()
    order by j.id
    -- Unlike FOR UPDATE, this does not wait for require_lease.
    for no key update;
  end if;

  -- Settle the jobs of each action as one batch.
  for batch in
    select coalesce(u.action, 'ack') as action, array_agg(u.ordinal) as positions,
      array_agg(u.id) as ids, array_agg(u.token) as tokens,
      array_agg(case when u.id <> all (oversized) then u.result end) as results,
      array_agg(u.error) as errors, array_agg(u.delay) as delays
    from unnest(job_ids, tokens, actions, results, errors, delays)
      with ordinality u (id, token, action, result, error, delay, ordinal)
    group by coalesce(u.action, 'ack')
    -- Acks follow failures, which must be recorded before the next job of a group is unparked.
    -- _unclaim locks jobs out of order, so no action that can wait for a lock follows it.
    order by coalesce(u.action, 'ack') = 'unclaim', 1 desc
  loop
    perform _check_choice(
      'action', batch.action, '{ack,retry,crash,release,unclaim,postpone,dead_letter}');
    positions := positions || batch.positions;
    outcomes := outcomes || case batch.action
      when 'ack' then array(
        select outcome
        from ack_many(
          batch.ids, batch.tokens, case when results is not null then batch.results end))
      when 'retry' then array(
        select outcome from retry_many(batch.ids, batch.tokens, batch.errors, batch.delays))
      when 'crash' then _settle_crashes(batch.ids, batch.tokens, batch.errors, batch.delays)
      when 'release' then array(
        select outcome from release_many(batch.ids, batch.tokens, batch.delays))
      when 'unclaim' then _unclaim(batch.ids, batch.tokens)
      when 'postpone' then _postpone(batch.ids, batch.tokens, batch.errors)
      else array(select outcome from dead_letter_many(batch.ids, batch.tokens, batch.errors))
    end;
  end loop;
  outcomes := array(select u.outcome from unnest(positions, outcomes) u (i, outcome) order by u.i);

  -- Record what the batch functions have no argument for.
  if 'unknown task' = any (errors) then
    perform _record_unknown_task(u.id, u.token)
    from unnest(job_ids, tokens, errors, outcomes) u (id, token, error, outcome)
    where u.error = 'unknown task' and u.outcome = 'released';
  end if;
  if error_details is not null then
    perform _add_error_details(u.id, u.details)
    from unnest(job_ids, error_details, outcomes) u (id, details, outcome)
    where u.details is not null and u.outcome in ('retried', 'dead', 'cancelled');
  end if;

  -- Report the outcomes. A resent item finds its lease stale if the first call has committed.
  return array(
    select case
      when u.outcome = 'acked' and u.id = any (oversized) then 'acked without result'
      when u.again is not true or u.outcome not in ('lost', 'gone') then u.outcome
      -- The state of the job is consistent with the first call having committed.
      when u.action in ('release', 'unclaim') then 'released'
      when u.action = 'postpone' then
        coalesce((select 'dead' from dead_job d where d.id = u.id), 'released')
      when u.action in ('retry', 'crash') then
        coalesce((select 'dead' from dead_job d where d.id = u.id), 'retried')
      -- The job is still live, so the first call has not ended it.
      when u.outcome = 'lost' then 'lost'
      when u.action = 'dead_letter' then 'dead'
      else 'acked'
    end
    from unnest(job_ids, actions, resent, outcomes) u (id, action, again, outcome));
end
$$;
