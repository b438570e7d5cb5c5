-- save_retry_state: stores the number of a job's own retries, and records the error of a new one.
--
-- Locks:  the job's row, FOR NO KEY UPDATE with an error and otherwise FOR KEY SHARE; its row of
--         retry_state, for which it can wait for a sweep; as _record_errors.
-- Raises: 22023 for a null job_id or token or an invalid number; JQ007 if the state is too large.
create or replace function save_retry_state(
  job_id bigint,
  token bigint,
  retries integer,
  state jsonb default null,
  error text default null
)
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
declare
  settings bigint;
  max_bytes integer;
  stored retry_state;
  failures integer;
begin
  if _is_open_to_public() then
    perform _check_caller('save_retry_state');
  end if;
  if num_nulls(job_id, token, retries) > 0 or retries < 0 then
    raise exception 'job_id and token must not be null, and retries must be at least 0'
      using errcode = '22023';
  end if;

  -- Only an error changes the job's row. The weaker lock does not wait for a transaction in which
  -- the handler is adding children.
  if error is null then
    select j.settings into settings from job j
    where j.id = job_id and j.token = token and j.lease_until > _now()
    for key share;
  else
    select j.settings into settings from job j
    where j.id = job_id and j.token = token and j.lease_until > _now()
    for no key update;
  end if;
  if not found then
    return _lost_or_gone(job_id);
  end if;

  -- The state may hold the arguments of a whole call, and a description of the error beside them.
  select q.max_payload + 65536 into max_bytes from queue q where q.version = settings;
  if not _fits(state, max_bytes) then
    raise exception 'the retry state is too large'
      using errcode = 'JQ007',
        detail = format('job %s: it has %s bytes as JSON text', job_id, octet_length(state::text)),
        hint = format('The limit is %s bytes, which is max_payload plus 65536.', max_bytes);
  end if;

  select * into stored from retry_state s where s.job_id = job_id for update;
  if retries <= coalesce(stored.retries, 0) then
    -- This is no new retry, so a repeated call records its error only once.
    failures := least(coalesce(stored.failures, 0), retries);
  elsif error is null then
    failures := 0;
  else
    failures := coalesce(stored.failures, 0) + 1;
    perform _record_errors(array[job_id], array[error]);
    update job j set last_error = left(error, 8192) where j.id = job_id;
  end if;

  insert into retry_state (job_id, sweep_at, retries, failures, state)
  values (job_id, _now() + interval '10 minutes', retries, failures, state)
  on conflict on constraint retry_state_pkey do update
  set retries = excluded.retries, failures = excluded.failures, state = excluded.state;
  return 'saved';
end
$$;

comment on function save_retry_state is $comment$
Stores the number of a running job's retries, for a consumer that counts them itself.

Call it before you `release` the job, and read the values with `get_retry_state` after the next
claim. Such a retry uses no attempt, so `max_attempts` limits only the runs that crash.

If `retries` has increased and `error` is given, the error is added to the job's history, and the
released job counts as `retrying`. A retry without an error, such as that of a job that polls, ends
that substate. A call that does not increase `retries` records no error, so it is safe to repeat.

A redrive, a restore or a replacement deletes the values, and a dead letter does not get them.

Returns `saved`, or `lost` or `gone` as in `ack`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  retries: The number of retries, including the one that follows this run.
  state: Any JSON value for the next run, which replaces the stored one. It may exceed the queue's
    `max_payload` by 65536 bytes.
  error: The error that has caused the retry, of which the first 8192 characters are stored.

Errors: 22023, JQ007.

Example:
  select pgq_sql.save_retry_state(
    job_id => 1, token => 1, retries => 1, state => '{"page": 2}', error => 'connection refused');
  -- saved
$comment$;
