-- enqueue: adds one job to a queue in the caller's transaction.
--
-- Locks:  as _insert_job_with_options.
-- Raises: JQ001 no such queue; JQ003, JQ004 as _link_new_jobs; JQ005 unknown option; JQ007 payload
--         or headers too large; 22023 invalid argument.
-- Notes:  PL/pgSQL initializes each expression that it reaches again in every transaction, and a
--         PERFORM costs several times as much. An argument is therefore examined only if it was
--         given, and _check_job is called only to raise the error.
--         The plain insert here stores a job that involves no other job, with at most a free dedup
--         key or a new external id. _insert_job is the general insert.
create or replace function enqueue(
  queue text,
  payload jsonb default '{}',
  priority integer default 0,
  delay interval default null,
  run_at timestamptz default null,
  max_attempts integer default null,
  visibility_timeout interval default null,
  expires_in interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  group_key text default null,
  dedup_key text default null,
  dedup_mode text default null,
  dedup_for interval default null,
  dedup_max_wait interval default null,
  parent_id bigint default null,
  depends_on bigint[] default null,
  on_dead text default null,
  headers jsonb default null,
  options jsonb default '{}',
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  target queue;
  valid boolean; -- False if an optional argument is invalid, otherwise true or null.
  request job_request; -- Stays null for a job without further arguments.
  keys record;
  plain boolean; -- False if the job needs _insert_job, otherwise true or null.
  lane bigint;
  clock timestamptz;
  result record;
begin
  select * into target from queue q where q.name = enqueue.queue collate "C" and q.current;
  if headers is not null then
    valid := _is_valid_headers(headers, target.max_payload);
  end if;
  if priority is distinct from 0 then
    priority := coalesce(priority, 0);
    valid := valid and _is_valid_priority(priority);
  end if;
  if delay is not null then
    valid := valid and _is_valid_duration(delay);
  end if;
  if run_at is not null then
    valid := valid and _is_valid_run_at(run_at, _now());
  end if;
  if not valid or _fits(payload, target.max_payload) is not true then
    target := _find_queue(queue);
    perform _check_job(target, payload, headers, priority, delay, run_at);
  end if;

  if target.policy <> 'standard' or options <> '{}'
    or num_nonnulls(max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor,
      retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key, dedup_mode, dedup_for,
      dedup_max_wait, parent_id, depends_on, on_dead) > 0
  then
    request := row(
      payload, priority, delay, run_at, max_attempts, visibility_timeout, expires_in, retry_backoff,
      retry_factor, retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key, dedup_mode,
      dedup_for, dedup_max_wait, parent_id, depends_on, on_dead, headers, options)::job_request;
    if options <> '{}' then
      target := _apply_job_options(target, options);
      plain := options - '{keep_done,external_id}'::text[] = '{}';
    end if;
    if not (plain and max_attempts > 0 and _is_valid_key(dedup_key) and _is_valid_key(group_key))
      or num_nonnulls(visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
        retry_max_delay, retry_jitter, dedup_mode, dedup_for, dedup_max_wait, depends_on,
        on_dead) > 0
    then
      request := _checked_request(request);
    end if;
    if target.policy <> 'standard' then
      keys := _apply_policy(target, dedup_mode, dedup_for, dedup_key, group_key);
      request.dedup_key := keys.dedup_key;
      request.group_key := keys.group_key;
    end if;
    plain := (plain and dedup_mode <> 'replace') is not false
      and num_nonnulls(request.group_key, dedup_for, parent_id, depends_on, on_dead) = 0;
    if plain and options ->> 'external_id' is not null then
      job_id := case when request.dedup_key is null
        then _take_new_external_id(target.id, options ->> 'external_id') end;
      plain := job_id is not null;
    elsif plain and request.dedup_key is not null then
      job_id := _take_free_key(target.id, request.dedup_key);
      plain := job_id is not null;
    end if;
    if not plain then
      if options - 'keep_done' <> '{}' then
        result := _insert_job_with_options(target, request);
      else
        result := _insert_job(target, request);
      end if;
      job_id := result.job_id;
      outcome := result.outcome;
      return;
    end if;
  end if;

  lane := _lane_id(target.id, priority);
  clock := _producer_clock(lane);
  if priority <> 0 then
    perform _add_lane(lane);
  end if;
  run_at := _run_time(clock, delay, run_at);
  insert into job (
    id, lane_id, run_at, enqueued_at, settings, expires_at, expires_in, keep_done, dedup_key,
    max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
    retry_jitter, headers, payload
  )
  overriding system value
  values (
    coalesce(job_id, nextval('job_id_seq')), lane, run_at, clock, target.version,
    run_at + coalesce(request.expires_in, target.expires_in), request.expires_in, target.keep_done,
    request.dedup_key, max_attempts, request.visibility_timeout, retry_backoff, retry_factor,
    request.retry_delay, request.retry_max_delay, retry_jitter, headers, payload
  )
  returning id, 'inserted' into job_id, outcome;
  if not _no_idle_consumer(target.id) then
    if run_at < clock + interval '1 minute' then
      perform _notify_if_idle(target.id);
    end if;
  end if;
end
$$;

comment on function enqueue is
  'Adds one job to a queue in the caller''s transaction. Returns job_id and an outcome: inserted, '
  'existing or replaced. payload is any JSON value. priority is -32768 to 32767; higher runs '
  'first. The job is due after delay, otherwise at run_at, otherwise now; a past run_at means now. '
  'expires_in counts from the run time. Intervals are 0 to 9007199254740 ms. A null option uses '
  'the queue''s setting. If a live job of the queue holds dedup_key (1 to 1000 bytes), dedup_mode '
  'decides: ignore (the default) keeps that job, and replace overwrites it. A running job, or one '
  'whose expired lease has not been swept, is not replaced: the new job is inserted and takes over '
  'the key. With dedup_for, the key is held for that interval instead of for the life of the job. '
  'debounce replaces the job and runs it dedup_for after the last call, or at most dedup_max_wait '
  'after the first. Jobs with the same group_key (1 to 1000 bytes) run in order, group_limit at a '
  'time. parent_id names a live job that runs after its children have ended; a running job may add '
  'children and then runs again after them. depends_on lists live jobs that must finish first. '
  'on_dead (run, cancel or hold) applies to this job if a child or dependency dies or is '
  'cancelled; the default is run for children and cancel for dependencies. The option external_id '
  '(1 to 1000 bytes) names the job within its queue while the job is stored; a call that repeats '
  'it returns existing. The options suspended, attempt, last_error and child_results set the '
  'initial state. With the option dedup_aligned, the key is held until the next multiple of '
  'dedup_for, counted from the Unix epoch plus dedup_offset. options may also have '
  'keep_done, as in {"keep_done": "1 hour"}, which overrides the queue''s retention; a '
  'replacement does not shorten it. The option keep_dead replaces the queue''s keep_dead for this '
  'job. Errors: JQ001, JQ003 '
  '(no such live job), JQ004 (dependency cycle), JQ005, JQ007, 22023; 40001 above READ COMMITTED '
  'if a concurrent transaction took the key.';
