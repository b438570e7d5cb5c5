-- announce_stop: records that the consumer of these leases has begun to stop.
--
-- Locks:  none on the jobs, so it does not wait for a handler's open transaction.
-- Raises: 22023 for a null job id or token, or arrays of different lengths.
create or replace function announce_stop(job_ids bigint[], tokens bigint[])
returns integer
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  announced integer;
begin
  if _is_open_to_public() then
    perform _check_caller('announce_stop');
  end if;
  perform _check_settle_arrays(job_ids, tokens, '{}', '{}');
  with held as (
    select distinct u.id, u.token
    from unnest(job_ids, tokens) u (id, token)
    cross join lateral (
      select from job j where j.id = u.id and j.token = u.token and j.lease_until > clock offset 0
    ) valid
  ), inserted as (
    -- The order keeps concurrent calls for the same leases from deadlocking.
    insert into stopping_lease (job_id, token)
    select h.id, h.token from held h order by h.id
    on conflict do nothing
  )
  select count(*)::integer into announced from held;
  return announced;
end
$$;

comment on function announce_stop is $comment$
Records that the consumer of these leases has begun to stop, so that a kill uses no attempt.

Call it as soon as the consumer is told to stop, and again for the jobs of a claim that returns
later. Continue to renew and settle the leases. If one expires, as after SIGKILL, the job is
released, even on its last attempt or at its `max_run_time`. The expiry records no error, does not
count towards `max_crashes`, and does not make the job a suspect.

Do not call it if the consumer stops because it is unhealthy, since one of its jobs may be the
cause. So that such a job still ends, an expiry uses an attempt if the job's previous 20 leases were
announced too. In a queue with `max_running` or `rate_limit`, 10 leases can suffice.

Returns the number of these leases that are valid, and ignores the others. The call can be repeated.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.

Errors: 22023.

Example:
  select pgq_sql.announce_stop(job_ids => '{1}', tokens => '{1}');
  -- 1
$comment$;
