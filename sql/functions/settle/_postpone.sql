-- _postpone: leaves each job to a worker of another release, and returns the outcomes in input
-- order.
--
-- Locks:  the job rows, in id order; as _record_errors and _settle_mixed; each job's latest row of
--         job_error (SKIP LOCKED).
-- Raises: as _settle_mixed.
-- Notes:  Consecutive postponements share one entry of job_error, so that they do not displace the
--         job's other errors. Its details hold their start and their latest token. Any other end
--         of a claim, and so a redrive, starts a new period.
create or replace function _postpone(job_ids bigint[], tokens bigint[], errors text[])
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
  item record;
  since timestamptz;
  deadline timestamptz;
  actions text[] := array_fill('release'::text, array[cardinality(job_ids)]);
  delays interval[] := array_fill(null::interval, array[cardinality(job_ids)]);
  periods jsonb[] := array_fill(null::jsonb, array[cardinality(job_ids)]);
  outcomes text[];
begin
  for item in
    select distinct on (u.id, u.token) u.id, u.token, u.error, u.i,
      starts_with(u.error, 'unknown task ') is true as is_unknown
    from unnest(job_ids, tokens, errors) with ordinality u (id, token, error, i)
    order by u.id, u.token, u.i
  loop
    perform from job j
    where j.id = item.id and j.token = item.token and j.lease_until > clock
    for no key update;
    continue when not found;

    select (e.details ->> 'postponed_at')::timestamptz into since
    from (select * from job_error x where x.job_id = item.id order by x.number desc limit 1) e
    where e.details @> jsonb_build_object('token', item.token - 1, 'unknown_task', item.is_unknown);
    deadline := coalesce(since, clock)
      + case when item.is_unknown then interval '24 hours' else interval '1 hour' end;
    periods[item.i] := jsonb_build_object(
      'postponed_at', coalesce(since, clock), 'token', item.token, 'unknown_task', item.is_unknown);
    if clock >= deadline then
      actions[item.i] := case when item.is_unknown then 'retry' else 'dead_letter' end;
      continue;
    end if;

    if since is null then
      perform _record_errors(array[item.id], array[item.error]);
    end if;
    if item.is_unknown then
      -- As the job's last_error, this would still be reported after a newer worker has run it.
      errors[item.i] := 'unknown task';
    else
      update job j set last_error = left(item.error, 8192) where j.id = item.id;
    end if;
    delays[item.i] := least(
      greatest((clock - since) / 4, interval '1 second'), interval '5 minutes', deadline - clock);
  end loop;

  outcomes := _settle_mixed(job_ids, tokens, actions, null, errors, delays, null, null);
  -- A sweep may hold the entry. A new period is better than making the worker wait.
  update job_error e set details = p.period
  from unnest(job_ids, periods, outcomes) p (id, period, outcome)
  where p.period is not null and p.outcome in ('released', 'retried') and e.job_id = p.id
    and e.number = (
      select x.number from job_error x
      where x.job_id = p.id
        and x.number = (select max(y.number) from job_error y where y.job_id = p.id)
      for no key update skip locked);
  return outcomes;
end
$$;
