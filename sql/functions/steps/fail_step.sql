-- fail_step: records a failed attempt of a step, and returns whether the step has another.
--
-- Locks:  the job's row FOR NO KEY UPDATE; the step's row of step_failure, for which it can wait
--         for a sweep; as _record_errors.
-- Raises: 22023; JQ004 if the name is that of a wait; JQ007 for too much data; JQ008.
create or replace function fail_step(
  job_id bigint,
  token bigint,
  name text,
  max_attempts integer,
  exception_name text default null,
  message text default null,
  data jsonb default null,
  error text default null,
  out outcome text,
  out attempts integer,
  out delay interval,
  out failure jsonb
)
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
  held job;
  stored step_failure;
  is_wait boolean;
begin
  if _is_open_to_public() then
    perform _check_caller('fail_step');
  end if;
  if num_nulls(job_id, token, max_attempts) > 0 or max_attempts < 1 then
    raise exception 'job_id and token must not be null, and max_attempts must be at least 1'
      using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  if not _fits(data, 65536) then
    raise exception 'the data of the failure is too large'
      using errcode = 'JQ007', hint = 'The limit is 65536 bytes of JSON text.';
  end if;

  -- 1. Lock the job, to order the failures of concurrent steps. This mode does not conflict with
  -- the lock of an open transaction that has saved a step.
  select * into held from job j
  where j.id = job_id and j.token = token and j.lease_until > _now()
  for no key update;
  if not found then
    outcome := _lost_or_gone(job_id);
    return;
  end if;
  -- Steps and waits share their names. A step that already has a result cannot fail.
  select s.signal is not null into is_wait from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  if is_wait then
    raise exception 'the name of the step belongs to a wait'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  elsif found then
    outcome := 'saved';
    return;
  end if;

  -- 2. Count the failure.
  select * into stored from step_failure f
  where f.job_id = job_id and f.depth = 0 and f.name = name collate "C"
  for update;
  if not found and (select count(*) from step_failure f where f.job_id = job_id) >= 1000 then
    raise exception 'the job has too many steps that have failed'
      using errcode = 'JQ008', detail = format('job %s', job_id), hint = 'The limit is 1000.';
  end if;
  -- A final failure does not change, and each claim counts once, so the call is safe to repeat. The
  -- condition in parentheses is null at the step's first failure.
  if (stored.is_final or stored.token = token) is not true then
    attempts := coalesce(stored.attempts, 0) + 1;
    insert into step_failure as f (
      job_id, token, failed_at, sweep_at, attempts, max_attempts, is_final, name, exception,
      message, data)
    values (
      job_id, token, _now(), _now() + interval '10 minutes', attempts, max_attempts,
      attempts >= max_attempts, name, left(exception_name, 200), left(message, 4000), data)
    on conflict on constraint step_failure_pkey do update
    set token = excluded.token, failed_at = excluded.failed_at, attempts = excluded.attempts,
      max_attempts = excluded.max_attempts, is_final = excluded.is_final,
      exception = excluded.exception, message = excluded.message, data = excluded.data
    returning f.* into stored;
    error := left(coalesce(
      error, concat_ws(': ', format('step "%s"', name), exception_name, message)), 8192);
    perform _record_errors(array[job_id], array[error]);
    update job j set last_error = error where j.id = job_id;
  end if;

  -- 3. Return the final failure, or the job's backoff for the number of the step's attempts.
  attempts := stored.attempts;
  if stored.is_final then
    outcome := 'failed';
    failure := _step_failure_value(stored);
    return;
  end if;
  outcome := 'retry';
  select _job_backoff(attempts, held.retry_backoff, held.retry_factor, held.retry_delay,
    held.retry_max_delay, held.retry_jitter, q)
  into delay
  from queue q where q.version = held.settings;
end
$$;

comment on function fail_step is $comment$
Records a failed attempt of a step that has its own attempts.

Returns the number of the step's failed `attempts`, and an outcome:

* `retry`: the step has attempts left. End the run, and `release` the job with `delay`, which is the
  job's backoff for that number. If several steps have failed, release it once.
* `failed`: the step has failed for good. `failure` is an object with `exception`, `message` and
  `data`, which `get_steps` returns in later runs. Call `begin_step` before each further step or
  wait.
* `saved`: the step has a result, and nothing changes.
* `lost` or `gone`, as in `ack`.

A step counts one failure for each claim, so the call is safe to repeat.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  name: The name of the step, 1 to 200 bytes.
  max_attempts: How many times the step may fail. With 1, this failure is final.
  exception_name: The name of the error's class. 200 characters are kept.
  message: The error's message. 4000 characters are kept.
  data: Any JSON value of up to 65536 bytes.
  error: The text for the job's error history. Null means the three texts above.

Errors: 22023, JQ004 (the name belongs to a wait), JQ007, JQ008.

Example:
  select outcome, attempts
  from pgq_sql.fail_step(job_id => 1, token => 1, name => 'ship', max_attempts => 3);
  -- retry | 1
$comment$;
