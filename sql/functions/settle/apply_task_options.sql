-- apply_task_options: gives claimed jobs the retry settings and on_failure that they lack.
--
-- Locks:  the job rows FOR NO KEY UPDATE, in id order; as _store_side_options.
-- Raises: 22023; JQ005 for an unknown option; as _follow_up_request and _apply_retry_for.
create or replace function apply_task_options(job_ids bigint[], tokens bigint[], options jsonb)
returns table (job_id bigint, max_attempts integer, on_failure_denied boolean)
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
  hook constant jsonb := nullif(options -> 'on_failure', 'null');
  upgraded_at constant timestamptz := (
    select timestamptz 'epoch' + t.last_value * interval '1 microsecond' from task_options_from t);
  given job_request;
  resolved job_request;
  chosen job_request;
  lease record;
  held record;
  origin record;
  own_attempts integer;
  lacks_hook boolean;
  may_enqueue boolean;
  with_context jsonb;
begin
  if _is_open_to_public() then
    perform _check_caller('apply_task_options');
  end if;
  -- 1. Check the arguments.
  perform _check_settle_arrays(job_ids, tokens, '{}', '{}'), _check_options(_without_keys(options,
    '{max_attempts, retry_for, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter, on_failure}'));
  begin
    given := jsonb_populate_record(given, nullif(options, 'null'));
  exception when data_exception then
    raise exception 'options has an invalid value'
      using errcode = '22023', detail = left(sqlerrm, 200);
  end;
  given.options := options;
  given := _checked_request(given);
  resolved := case when _retry_for_option(options) is null then given
    else _apply_retry_for(null, given) end;
  if hook is not null then
    perform _follow_up_request(hook);
  end if;

  for lease in select distinct u.id, u.token from unnest(job_ids, tokens) u (id, token) order by 1
  loop
    -- 2. Lock the job, unless it must keep its options.
    select j.headers, j.redrives, j.max_attempts into held
    from job j
    where j.id = lease.id and j.token = lease.token and j.lease_until > _now()
      and j.enqueued_at > upgraded_at and j.headers -> 'task_options' is distinct from 'false'
    for no key update;
    continue when not found;
    select s.changed_at, s.max_attempts into origin
    from schedule s where s.name = (held.headers ->> 'schedule') collate "C";
    continue when origin.changed_at <= upgraded_at;
    -- The limit that _enqueue_tick gives a frequent schedule only stands in for the queue's.
    own_attempts := case when found and origin.max_attempts is null
      then nullif(held.max_attempts, _frequent_attempts()) else held.max_attempts end;

    -- 3. Store on_failure. It adds a job to any queue, which only a producer may do.
    lacks_hook := hook is not null and _failure_hook(lease.id, held.redrives) is null;
    if lacks_hook then
      may_enqueue := coalesce(may_enqueue, _caller_has('producer'));
    end if;
    if lacks_hook and may_enqueue then
      -- The follow-up job needs the context of the job's producer, such as a tenant.
      with_context := jsonb_set(hook, '{headers}',
        coalesce(held.headers, '{}') - '{task,cost,topic,schedule,tick}'::text[]
          || coalesce(nullif(hook -> 'headers', 'null'), '{}'));
      perform _store_side_options(array[lease.id], jsonb_build_object('on_failure',
        case when _fits(with_context, _max_follow_up_bytes()) then with_context else hook end));
      held.redrives := coalesce(held.redrives, 0);
    end if;

    -- 4. Store the retry settings. Both retry_for and max_attempts say when the retries end, so the
    -- job's own max_attempts discards retry_for.
    chosen := case when own_attempts is null then resolved else given end;
    chosen.max_attempts := coalesce(own_attempts, chosen.max_attempts, held.max_attempts);
    update job j
    set max_attempts = chosen.max_attempts, redrives = held.redrives,
      retry_backoff = coalesce(j.retry_backoff, chosen.retry_backoff),
      retry_factor = coalesce(j.retry_factor, chosen.retry_factor),
      retry_delay = coalesce(j.retry_delay, chosen.retry_delay),
      retry_max_delay = coalesce(j.retry_max_delay, chosen.retry_max_delay),
      retry_jitter = coalesce(j.retry_jitter, chosen.retry_jitter)
    where j.id = lease.id
    returning j.id,
      coalesce(j.max_attempts, (select q.max_attempts from queue q where q.version = j.settings))
    into job_id, max_attempts;
    on_failure_denied := lacks_hook and not may_enqueue;
    return next;
  end loop;
end
$$;

comment on function apply_task_options is $comment$
Gives claimed jobs the retry settings and the `on_failure` of their task, where they have none of
their own.

Call it before you report a failure, so that a job from `publish` or SQL fails as its task declares.
The job keeps the options. Until the call, it has its queue's settings, also if its lease expires.
The call is safe to repeat.

Returns a row for each job, with its resulting `max_attempts`. `on_failure_denied` is true if the
job did not get `on_failure`, because the caller lacks the capability `producer`. These jobs do not
change, and have no row:

* A job whose lease is not valid.
* A job whose header `task_options` is `false`.
* A job or the job of a schedule that was stored before the upgrade to schema 0014.

A job's own `max_attempts` discards `retry_for`. The follow-up job also gets the job's headers,
except `task`, `cost`, `topic`, `schedule` and `tick`, if `on_failure` then fits its size limit.

Arguments:
  job_ids: The jobs of one task.
  tokens: The token of each job's lease.
  options: A JSON object with any of `max_attempts`, `retry_for`, `retry_backoff`, `retry_factor`,
    `retry_delay`, `retry_max_delay`, `retry_jitter` and `on_failure`, which have the same meaning
    as in `enqueue`. The queue of `on_failure` need not exist yet.

Errors: 22023, JQ005.

Example:
  select max_attempts from pgq_sql.apply_task_options(
    job_ids => '{1}', tokens => '{1}', options => '{"max_attempts": 1}');
  -- 1
$comment$;
