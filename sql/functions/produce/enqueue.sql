-- enqueue: puts one job into a queue, in the caller's transaction: if that rolls back, there is no
-- job.
--
-- Locks:  as _register_producer; no row, and nothing another producer waits for, except with a dedup_key:
--         that key (_reserve_key), and with `replace` the row of the job that holds it.
-- Raises: JQ001 no such queue; JQ003, JQ004 as _link_new_jobs; JQ005 unknown option; JQ007 payload or
--         headers too large; 22023 null, negative or out-of-range arguments.
-- Notes:  delay wins over run_at; a run_at in the past becomes now. expires_in counts from the run
--         time, or from now if a replaced job's is past. With `replace`, a job that does not run
--         keeps its id, its suspension, and its place, unless it has expired or a run time or
--         another priority is given; all else is new. One that runs is left alone, and the new job
--         has the key then. `debounce` is a `replace` that sets the run time (_debounce_run_at); other
--         modes with dedup_for open a window, see table dedup. Null for an option means the queue's
--         default. The size is that of the JSON text: a few stored bytes such as 1e131071 print as
--         131,072. PL/pgSQL prepares each expression anew in each transaction, 1.5 us apiece, and
--         each statement costs several. So the usual call, a payload and no options in a
--         transaction that is still in its first 100 ms slot, is one statement: it finds the queue,
--         locks the slot as _register_producer does, reads the clock under the locks, checks that the slot
--         has not ended, inserts, and tests for idle consumers. Whatever it cannot do is left to
--         the second part, which does all other calls, and the first one of a session. One
--         statement took 40 us of processor time where separate ones took 53; a bare INSERT of the
--         row takes 20.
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
  lane bigint;
  nobody_waits boolean;
  target queue;
  result record;
begin
  if priority = 0
    and options = '{}'
    and num_nonnulls(delay, run_at, max_attempts, visibility_timeout, expires_in, retry_backoff,
      retry_factor, retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key, dedup_mode,
      dedup_for, dedup_max_wait, parent_id, depends_on, on_dead, headers) = 0
  then
    insert into job (lane_id, run_at, enqueued_at, settings, expires_at, keep_done, payload)
    select s.lane_id, s.clock, s.clock, s.version, s.clock + s.expires_in, s.keep_done, payload
    from (
      select _lane_id(q.id) as lane_id, q.version, q.expires_in, q.keep_done,
        _now() as clock
      from queue q
      where q.name = enqueue.queue collate "C"
        and q.current
        and q.policy = 'standard'
        and current_setting(_setting_name('timeline'), true) <> ''
        and octet_length(payload::text) <= q.max_payload
        -- test point: enqueue lock
        and pg_try_advisory_xact_lock_shared(_lane_lock_key(_lane_id(q.id)))
        and pg_try_advisory_xact_lock_shared(
          _bucket_lock_key(_lane_id(q.id), current_timestamp))
      offset 0
    ) s
    -- test point: enqueue bucket check
    where _time_bucket(s.clock) = _time_bucket(current_timestamp)
    returning id, 'inserted', lane_id, _no_idle_consumer(_queue_of(lane_id))
    into job_id, outcome, lane, nobody_waits;
    if nobody_waits then
      return;
    end if;
    if lane is not null then
      perform _notify_if_idle(_queue_of(lane));
      return;
    end if;
  end if;

  target := _find_queue(queue);
  priority := coalesce(priority, 0);
  perform _check_job(target, payload, headers, priority, delay, run_at);
  perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter);
  perform _check_dedup(dedup_key, dedup_mode, dedup_for, dedup_max_wait,
    timed => num_nonnulls(delay, run_at) > 0);
  perform _check_group(group_key);
  if num_nonnulls(depends_on, on_dead) > 0 then
    perform _check_links(depends_on, on_dead);
  end if;
  perform _check_options(options);
  if target.policy <> 'standard' then
    select * into dedup_key, group_key
    from _apply_policy(target, dedup_mode, dedup_for, dedup_key, group_key);
  end if;
  result := _enqueue_job(
    target, payload, priority, delay, run_at, max_attempts, visibility_timeout, expires_in,
    retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key,
    dedup_mode, dedup_for, dedup_max_wait, parent_id, depends_on, on_dead, headers);
  job_id := result.job_id;
  outcome := result.outcome;
end
$$;

comment on function enqueue is
  'Puts one job into a queue, in the caller''s transaction. payload: any JSON value. priority: '
  'higher runs first, -32768 to 32767. delay wins over run_at; both may be omitted (now). '
  'Intervals are 0 to 9007199254740 ms; null options take the queue''s default. dedup_key, 1 to '
  '1000 bytes: while a live job of the queue has it, dedup_mode ignore (the default) keeps that '
  'job, and replace puts this one in its place; one that runs, or whose lease ran out and is not '
  'swept yet, goes on, and this one is inserted and has the key. With dedup_for the key is held '
  'for so long from now instead, whatever becomes of the job. debounce is replace, and the job '
  'runs once dedup_for has passed since the last call, or dedup_max_wait since the first. '
  'group_key, 1 to 1000 bytes: jobs of the queue that have it run in order, group_limit at a '
  'time. parent_id: a live job, which runs once its children have ended; a running one may add '
  'children and runs again after them. depends_on: live jobs that must be done before this one '
  'runs. on_dead: what becomes of it if a child or one of these is lost, run, cancel or hold; '
  'default run for a child, cancel for the others. Answers (job_id, outcome): inserted, existing '
  'or replaced. Errors: JQ001, JQ003 (no such live job), JQ004 (jobs would wait for each other), '
  'JQ005, JQ007, 22023; 40001 above READ COMMITTED if another transaction has just taken the key.';
