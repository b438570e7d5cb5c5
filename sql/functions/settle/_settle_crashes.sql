-- _settle_crashes: retries jobs that have killed a process of their worker, or dead-letters them at
-- max_crashes. It returns the outcomes in input order.
--
-- Locks:  as _lock_batch, _record_crashes, _cancel_superseded, _dead_letter_jobs and retry_many.
-- Raises: as retry_many.
-- Notes:  The worker's other jobs have survived, so these do not become suspects.
create or replace function _settle_crashes(
  job_ids bigint[],
  tokens bigint[],
  errors text[],
  delays interval[]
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
  crashed record;
  cancelled bigint[];
begin
  perform _lock_batch(job_ids, tokens);
  select array_agg(c.id) filter (where c.limit_error is null) as retryable,
    array_agg(c.id order by c.id) filter (where c.limit_error is not null) as exhausted,
    array_agg(c.error order by c.id) filter (where c.limit_error is not null) as attempt_errors,
    array_agg(concat_ws(E'\n', c.limit_error, c.error) order by c.id)
      filter (where c.limit_error is not null) as final_errors,
    array_agg(c.ordinal) filter (where c.limit_error is not null) as ended_items
  into crashed
  from (
    select distinct on (u.id) u.id, u.error, u.ordinal, _fatal_crash_error(u.id) as limit_error
    from unnest(job_ids, tokens, errors) with ordinality u (id, token, error, ordinal)
    cross join lateral (
      select from job j where j.id = u.id and j.token = u.token and j.lease_until > _now()
      -- _lock_batch tries only one token of an id that is repeated.
      for update
    ) valid
    order by u.id, u.ordinal
  ) c;

  if crashed.exhausted is not null then
    perform _record_errors(crashed.exhausted, crashed.attempt_errors);
    cancelled := _cancel_superseded(crashed.exhausted, crashed.attempt_errors);
    perform _dead_letter_jobs(
      array_agg(u.id order by u.id), 'max crashes reached', array_agg(u.error order by u.id))
    from unnest(crashed.exhausted, crashed.final_errors) u (id, error)
    where u.id <> all (cancelled)
    having count(*) > 0;
  end if;
  if crashed.retryable is not null then
    perform _record_crashes(crashed.retryable);
  end if;
  return array(
    select case
      when (r.ordinal = any (crashed.ended_items)) is not true then r.outcome
      when job_ids[r.ordinal] = any (cancelled) then 'cancelled'
      else 'dead' end
    from retry_many(job_ids, tokens, errors, delays) r);
end
$$;
