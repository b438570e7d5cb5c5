-- restart_attempts: makes the running attempt of a job count as its first.
--
-- Locks:  the job's row, and then its row of suspect.
-- Raises: 22023 for a null job_id or token.
-- Notes:  A row of suspect names an attempt by its number, so it would apply to the wrong one.
create or replace function restart_attempts(job_id bigint, token bigint)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  if _is_open_to_public() then
    perform _check_caller('restart_attempts');
  end if;
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  update job j
  set attempt = 1
  where j.id = job_id and j.token = token and j.lease_until > _now();
  if not found then
    return _lost_or_gone(job_id);
  end if;
  delete from suspect s where s.job_id = job_id;
  return 'restarted';
end
$$;

comment on function restart_attempts is $comment$
Makes the running attempt of a job count as its first.

The backoff and `max_attempts` start again. The lease, `max_run_time` and the error history do not
change. Call it only after the job has made progress, such as a saved step, because a job that calls
it in every attempt can retry for ever.

Returns `restarted`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.

Errors: 22023.

Example:
  select pgq_sql.restart_attempts(job_id => 1, token => 1);
  -- restarted
$comment$;
