-- enqueue: adds one job to a queue in the caller's transaction.
--
-- Locks:  as _take_job_keys, then as _insert_new_job.
-- Raises: JQ001 no such queue; JQ003, JQ004 as _link_new_jobs; JQ005 unknown option; JQ007 payload
--         or headers too large; 22023 invalid argument.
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
declare
  request job_request := row(
    payload, coalesce(priority, 0), delay, run_at, max_attempts, visibility_timeout, expires_in,
    retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key,
    dedup_mode, dedup_for, dedup_max_wait, parent_id, depends_on, on_dead, headers,
    nullif(options, '{}'))::job_request;
  target queue;
  keys record;
begin
  if _is_open_to_public() then
    perform _check_caller('enqueue');
  end if;
  -- Check. The inlined tests are cheap, and _check_job raises the specific error.
  select * into target from queue q where q.name = enqueue.queue collate "C" and q.current;
  if not _is_valid_content(payload, headers, target.max_payload) then
    -- A missing queue has no max_payload, so it also fails this test.
    target := _find_queue(queue);
    perform _check_job(target, payload, headers, priority, delay, run_at);
  elsif priority <> 0 or delay is not null or run_at is not null then
    if not _is_valid_position(priority, delay, run_at, _now()) then
      perform _check_job(target, payload, headers, priority, delay, run_at);
    end if;
  end if;
  if headers ? 'cost' then
    perform _check_costs(target.id, array[headers], is_batch => false);
  end if;

  -- A plain job has no settings and no keys. A queue's policy gives every job a key.
  -- parent_id is not listed, because the insert checks the parent when it links the job.
  if target.policy <> 'standard'
    or num_nonnulls(max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor,
      retry_delay, retry_max_delay, retry_jitter, group_key, dedup_key, dedup_mode, dedup_for,
      dedup_max_wait, depends_on, on_dead, request.options) > 0
  then
    -- Resolve the settings.
    if request.options is not null then
      target := _apply_job_options(target, request.options);
    end if;
    request := _resolve_request(target, request);

    -- Take the keys. A job that holds one of them is returned or replaced, so none is added.
    if request.dedup_key is not null or request.options ? 'external_id' then
      keys := _take_job_keys(target, request);
      job_id := keys.job_id;
      if keys.outcome <> 'inserted' then
        outcome := keys.outcome;
        return;
      end if;
    end if;
  end if;

  -- Insert the job with its links, and notify idle consumers.
  job_id := _insert_new_job(target, request, job_id);
  outcome := 'inserted';
end
$$;

comment on function enqueue is $comment$
Adds one job to a queue in the caller's transaction.

Returns the job's id and an outcome: `inserted`, `existing` or `replaced`. Intervals range from 0 to
9007199254740 ms (about 285 years). For the arguments from `max_attempts` to `retry_jitter`, null
selects the queue's setting.

If a live job of the queue holds `dedup_key`, `dedup_mode` decides what happens:

* `ignore` keeps that job and returns `existing`. Outside a `dedup_for` window, it inserts the new
  job if the old one can no longer run: it has expired and is not running, has lost the lease of its
  last attempt, or will be cancelled by `on_dead` as soon as a claim reaches it.
* `replace` overwrites that job. Of its steps, waits and signals, only unreceived signals remain.
  A suspended job stays suspended. Without `delay` or `run_at` the job keeps its run time, but it is
  due at once if it has failed or gets a new priority.
* `debounce` replaces the job and runs it `dedup_for` after the last call, or at most
  `dedup_max_wait` after the first. It requires `dedup_for`, and rejects `delay` and `run_at`.

A job is not replaced if it has a lease or children, or if its `dedup_for` window has ended. The new
job is inserted as its successor: it takes over the key, and waits until its predecessor has ended
in any way. A descendant of the predecessor does not wait. If the successor ends first, the key
returns to the predecessor.

If an attempt of a predecessor fails, is released or ends in a wait for a signal or a sleep, the job
is cancelled with its error. It does not die, cannot be restored, and passes its external ids and
unreceived signals to the successor, whose own signal of the same name takes precedence. A
predecessor is also cancelled if its delay would postpone its successor. It is never cancelled if it
has a parent, unfinished children or a job that names it in `depends_on`.

A job can start about a second after the commit if workers run other jobs while its transaction is
open. A child may depend on earlier siblings and on jobs of older trees.

To enqueue a job for each row of a query, write `select count(pgq_sql.enqueue(...)) from t`. Without
`count`, the function runs only for the rows that the driver fetches. Do not write
`select (pgq_sql.enqueue(...)).*`, which calls it once per result column and adds two jobs.

Arguments:
  queue: The name of the queue.
  payload: Any JSON value of up to the queue's `max_payload` bytes. It must not be SQL null.
  priority: From -32768 to 32767. Higher runs first.
  delay: How long from now the job is due. It takes precedence over `run_at`.
  run_at: When the job is due. Null or a past time means now.
  max_attempts: How many times the job may run, at least 1.
  visibility_timeout: The length of the job's leases, at least 1 ms.
  expires_in: How long after its run time the job expires.
  retry_backoff: How the retry delay grows: `fixed`, `linear` or `exponential`.
  retry_factor: The multiplier of exponential backoff, from 1 to 1000.
  retry_delay: The delay before the first retry.
  retry_max_delay: The delay at which the backoff stops growing, before jitter. It does not shorten
    a `retry_delay` that was given for the job or its queue.
  retry_jitter: The range, within 0 to 10, of a random factor for each retry delay.
  group_key: 1 to 1000 bytes. Jobs with the same key run `group_limit` at a time, and in order if
    that is 1. A queue with a policy rejects it.
  dedup_key: 1 to 1000 bytes. It identifies duplicates within the queue. The next three arguments
    require it.
  dedup_mode: `ignore`, `replace` or `debounce`. Null means `ignore`.
  dedup_for: How long the key is held, also against calls without `dedup_for`. In this window,
    `replace` returns `existing` once the job has started. Null holds the key for the job's life.
  dedup_max_wait: With `debounce`, the longest wait after the first call. Null means no limit.
  parent_id: A live job that runs after its children have ended. A running job may add children, and
    then runs again after them. For several rounds of children, it must call `wait_for_children` or
    `rerun_for_children`.
  depends_on: Up to 1000 live jobs that must finish first. Done jobs that history still has are
    ignored. A dead letter raises JQ003, like a dead job.
  on_dead: What happens to this job if a child or dependency dies or is cancelled: `run`, `cancel`
    or `hold`. Null means `cancel`, but `run` for children that are added once the job was claimed.
  headers: A JSON object of up to `max_payload` bytes. In a queue with named limits, its key `cost`
    maps the names of limits to integers from 0 to 10^15. A limit that it omits is charged 1.
  options: A JSON object with any of the keys below. A duration is a string such as `"1 hour"`.

Options:
  external_id: A string of 1 to 1000 bytes that names the job within its queue while the job is
    stored. A call that repeats it returns `existing`, but can take the id of a cancelled job. It is
    case-sensitive, and Python sends a UUID in lower case with hyphens. It also names the job's dead
    letter. A job that the call finds by its dedup key gains the id.
  keep_done: Overrides the queue's `keep_done`. A replacement does not shorten it.
  keep_dead: Overrides the queue's `keep_dead`.
  max_run_time: Overrides the queue's limit on the duration of an attempt. At least 1 ms.
  retry_for: How long the job is retried, as in `create_queue`. The job then uses none of the
    queue's retry settings.
  on_failure: A job that the transaction in which this job dies enqueues, as an object of up to 8192
    bytes. It has `queue`, and can have `headers`, `priority`, `delay`, the arguments from
    `max_attempts` to `retry_jitter`, and `options` with the four keys above. Its payload is
    `{"failure": {...}}` with `job_id`, `queue`, `task`, `arguments` (this job's payload), `reason`
    and `error`.
  dedup_aligned: If true, the key is held until the next multiple of `dedup_for`, counted from the
    Unix epoch, a Thursday, plus `dedup_offset`. It cannot be combined with `debounce`, or with
    months or years in `dedup_for`.
  dedup_offset: Shifts the windows of `dedup_aligned`. It must be shorter than `dedup_for`.
  suspended: If true, the job starts suspended.
  attempt: The number of attempts that the job has already used, from 0 to 1000000.
  last_error: The initial error text.
  child_results: Children that have already ended, as an array of objects with `outcome` (`acked`,
    `dead` or `cancelled`) and optionally `result` and `error`.

Errors: JQ001, JQ003 (no such live job), JQ004 (dependency cycle), JQ005, JQ007, 22023; 40001 above
READ COMMITTED if a concurrent transaction took the key.

Example:
  select outcome from pgq_sql.enqueue(
    queue => 'emails', payload => '{"to": "eve@example.com"}',
    delay => '10 minutes', dedup_key => 'welcome:eve');
  -- inserted
  select outcome from pgq_sql.enqueue(queue => 'emails', dedup_key => 'welcome:eve');
  -- existing
$comment$;
