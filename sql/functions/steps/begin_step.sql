-- begin_step: records that a job goes on after the final failures of its steps.
--
-- Locks:  the job's row FOR NO KEY UPDATE; its rows of step_failure, for which it can wait for a
--         sweep.
-- Raises: 22023 for a null job_id or token.
-- Notes:  A saved step would be no evidence: one that fails can have had an effect, and one that is
--         saved after the failure can have begun before it.
create or replace function begin_step(job_id bigint, token bigint)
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
    perform _check_caller('begin_step');
  end if;
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform from job j
  where j.id = job_id and j.token = token and j.lease_until > _now()
  for no key update;
  if not found then
    return _lost_or_gone(job_id);
  end if;
  update step_failure f
  set is_followed = true
  where f.job_id = job_id and f.depth = 0 and f.is_final and not f.is_followed;
  return 'begun';
end
$$;

comment on function begin_step is $comment$
Records that a job begins a step or a wait after another step has failed for good.

A redrive then keeps that failure, so that the job does not repeat a step that it has compensated.
Commit the call before the new step has any effect. A job without such a failure need not call it.

Returns `begun`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.

Errors: 22023.

Example:
  select pgq_sql.begin_step(job_id => 1, token => 1);
  -- begun
$comment$;
