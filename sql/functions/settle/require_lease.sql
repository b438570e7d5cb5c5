-- require_lease: checks a lease and protects the job until the transaction ends.
--
-- Locks:  the job's row FOR KEY SHARE. Deletes wait, claims and sweeps skip the row, and heartbeats
--         proceed.
-- Raises: JQ002 if the lease is lost; JQ003 if the job is not live; 22023 for a null argument.
-- Notes:  To commit writes together with an ack, call this, write, and then ack. If the lease
--         expires meanwhile, ack returns 'lost' despite the lock, so check its result or renew the
--         lease from any session. If two sessions do this with the same lease, one ack fails with
--         40P01.
create or replace function require_lease(job_id bigint, token bigint)
returns void
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('require_lease');
  end if;
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform
  from job j
  where j.id = require_lease.job_id
    and j.token = require_lease.token
    and j.lease_until > _now()
  for key share;
  if found then
    return;
  end if;
  if _lost_or_gone(job_id) = 'gone' then
    raise exception 'no such job'
      using errcode = 'JQ003',
        detail = format('job %s', job_id),
        hint = 'The job is done, cancelled or dead. Roll back the transaction.';
  end if;
  raise exception 'the lease is lost'
    using errcode = 'JQ002',
      detail = format('job %s, token %s', job_id, token),
      hint = 'The lease has expired or the job was claimed again. Roll back the transaction.';
end
$$;

comment on function require_lease is $comment$
Raises an error unless a lease is valid, and protects the job until the transaction ends.

Other transactions cannot claim or delete the job meanwhile. To commit your own writes together with
the ack, call this function, write, and then call `ack`. The lease can still expire before the ack,
so check its outcome.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.

Errors: JQ002 (the lease has expired or the job was claimed again), JQ003 (the job is no longer
live), 22023.

Example:
  select pgq_sql.require_lease(job_id => 1, token => 1);
  select pgq_sql.ack(job_id => 1, token => 1);
  -- acked
$comment$;
