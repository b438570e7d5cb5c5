-- report_worker: records the state of a worker and adds its counts to the time series.
--
-- Locks:  the instance's row of worker_report; then as _add_to_series, _add_to_tasks and
--         _sample_queues.
-- Raises: 22023 for an invalid argument; JQ005 unknown option; 25001 above READ COMMITTED.
-- Notes:  A resent report waits for the row lock of the original, and then sees its seq.
create or replace function report_worker(
  worker text,
  queues text[],
  instance text default null,
  seq bigint default null,
  host text default null,
  pid bigint default null,
  version text default null,
  concurrency integer default null,
  running integer default null,
  counts jsonb default null,
  problem text default null,
  stopped boolean default false,
  every interval default '10 seconds',
  options jsonb default '{}'
)
returns boolean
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
  clock constant timestamptz := _now();
  task_counts constant jsonb := nullif(options -> 'task_counts', 'null');
begin
  if _is_open_to_public() then
    perform _check_caller('report_worker');
  end if;
  if num_nulls(worker, stopped, every) > 0 then
    raise exception 'worker, stopped and every must not be null' using errcode = '22023';
  elsif length(instance) > 200 then
    raise exception 'instance has % characters but the limit is 200', length(instance)
      using errcode = '22023';
  elsif seq is not null and instance is null then
    raise exception 'seq requires instance'
      using errcode = '22023', hint = 'Choose a random instance each time the worker starts.';
  elsif least(concurrency, running) < 0 then
    raise exception 'concurrency and running must be at least 0, not %', least(concurrency, running)
      using errcode = '22023';
  elsif date_part('epoch', every) not between 1 and 3600 then
    raise exception 'every is % but must be from 1 second to 1 hour', every using errcode = '22023';
  end if;
  perform _check_queue_list(queues);
  perform _check_counts(counts);
  perform _check_options(
    case jsonb_typeof(options) when 'object' then options - 'task_counts' else options end);
  perform _check_task_counts(task_counts);
  perform _require_read_committed('report_worker');

  insert into worker_report as w (
    instance, seq, worker, host, pid, version, queues, concurrency, running, problem, stopped,
    first_seen_at, last_seen_at, silent_at, busy_since
  )
  values (
    coalesce(instance, left(worker, 200)), seq, worker, left(host, 255), pid, left(version, 200),
    queues, concurrency, running, left(problem, 1000), stopped, clock, clock,
    clock + 3.5 * _fixed_interval(every), case when running > 0 then clock end
  )
  on conflict on constraint worker_report_pkey do update
  set seq = coalesce(excluded.seq, w.seq),
    worker = excluded.worker,
    host = excluded.host,
    pid = excluded.pid,
    version = excluded.version,
    concurrency = excluded.concurrency,
    running = excluded.running,
    problem = excluded.problem,
    stopped = excluded.stopped,
    last_seen_at = excluded.last_seen_at,
    silent_at = excluded.silent_at,
    -- Keeping the stored value avoids writing a long list to the TOAST table again.
    queues = case when w.queues = excluded.queues then w.queues else excluded.queues end,
    busy_since = case
      when counts @? '$.* ? (@.completed > 0 || @.retried > 0 || @.dead > 0 || @.runs > 0)'
        then excluded.busy_since
      when running > 0 then coalesce(w.busy_since, clock)
    end
  where (excluded.seq > w.seq) is not false;
  if not found then
    return false;
  end if;
  perform _add_to_series(q.id, clock, c.value)
  from jsonb_each(counts) c
  cross join lateral (
    select v.id from queue v where v.name = c.key collate "C" and v.current offset 0
  ) q
  where c.value @? '$.* ? (@ > 0)';
  perform _add_to_tasks(q.id, clock, coalesce(t.value, jsonb_build_object('', counts -> k.name)))
  from (select jsonb_object_keys(counts) union select jsonb_object_keys(task_counts)) k (name)
  cross join lateral (select task_counts -> k.name) t (value)
  cross join lateral (
    select v.id from queue v where v.name = k.name collate "C" and v.current offset 0
  ) q;
  perform _sample_queues();
  return true;
end
$$;

comment on function report_worker is $comment$
Records the state of a worker in the view `workers`, and its counts for `queue_series` and
`task_stats`.

Call it at the interval `every`, and with `stopped => true` at exit. Returns false and changes
nothing if the instance has already reported this or a higher `seq`, so a numbered report can be
resent. Choose a random `instance` at each start, and give each report its own transaction.

In `counts`, `run_seconds` is the sum of `runs` measurements, and `wait_seconds` that of `waits`.

Arguments:
  worker: The label that the worker passes to `claim`.
  queues: The queue names and patterns that the worker serves.
  instance: Identifies one run of the worker, in up to 200 characters. Null means the label.
  seq: The number of this report. It requires `instance`. A report without one is always recorded.
  host: The host name. The first 255 characters are stored.
  pid: The process id on that host.
  version: The version of the worker software. The first 200 characters are stored.
  concurrency: The number of handlers that can run at a time, at least 0.
  running: The number of jobs that are in handlers now, at least 0.
  counts: A JSON object that maps queue names to the figures since the previous report: `completed`,
    `retried`, `dead`, `waits`, `wait_seconds`, `max_wait_seconds`, `runs`, `run_seconds` and
    `max_run_seconds`. All figures are optional, and unknown queues are ignored.
  problem: Why the worker is stalled, or null if it is not. The first 1000 characters are stored.
  stopped: True in the worker's last report. It must not be null.
  every: The interval between reports, from 1 second to 1 hour. A worker that misses three reports
    is `silent`.
  options: A JSON object with the following key.

Options:
  task_counts: The figures of `counts` for each task, such as
    `{"emails": {"send": {"completed": 12}}}`. The empty name stands for the queue's other jobs, as
    do names beyond the first 200 of a queue in a minute. For a queue that is missing here, all of
    `counts` belongs to the empty name.

Errors: 22023, JQ005; 25001 above READ COMMITTED.

Example:
  select pgq_sql.report_worker(
    worker => 'worker-1', queues => array['emails'], concurrency => 4, running => 1,
    counts => '{"emails": {"completed": 12, "retried": 1}}');
  -- t
$comment$;
