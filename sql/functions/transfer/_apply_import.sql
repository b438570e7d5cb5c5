-- _apply_import: imports and deletes the rows of import_line. Returns the result of import_jobs.
--
-- Locks:  as _import_limits, _lock_queue_table, _import_external_ids, _import_keys,
--         _import_live_jobs and _import_schedule_records.
-- Raises: as _check_import, _import_limits, _import_queues, _import_groups, _import_external_ids,
--         _import_keys and _import_schedule_records.
-- Notes:  New job ids have the order of the old ones, which claims and locks depend on. A job that
--         is only referred to gets one too, so that the reference cannot name an unrelated job.
--         A token only has to show whether the job has started; its epoch belongs to the source.
--         JSON columns are read with ->, because jsonb_populate_record loses a JSON null.
create or replace function _apply_import()
returns table (item text, count bigint)
language plpgsql
volatile
set search_path from current
as $$
declare
  existing bigint[];
  released bigint;
  skipped bigint;
begin
  perform _check_import();
  -- A deployment also creates its limits before it locks the queues.
  perform _import_limits();
  -- A concurrent import of the same jobs must have ended before this one looks for them.
  perform _lock_queue_table();
  skipped := _skip_stored_jobs();
  insert into import_id
  select u.id, _next_job_id(), 'job'
  from (
    select unnest(array_remove(l.id || array[
      l.fields ->> 'parent_id', l.fields ->> 'tree_id', l.fields ->> 'waits_for',
      l.fields ->> 'job_id', l.fields ->> 'on_id', l.fields ->> 'failed_job_id']::bigint[], null))
    from import_line l
  ) u (id)
  group by u.id
  order by u.id;
  existing := _import_queues();
  perform _warn_of_missing_limits(existing);
  perform _import_groups(existing);
  perform _import_external_ids();
  perform _import_keys();

  insert into dead_job (
    id, queue_id, settings, token, parent_id, tree_id, priority, run_at, enqueued_at, attempt,
    worker, expires_at, expires_in, keep_done, redrives, dedup_key, group_key, linked, on_dead,
    max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
    retry_jitter, reason, error, dead_at, blocks, headers, progress, payload
  )
  select _imported_id(r.id), (select q.id from queue q where q.version = v.version), v.version,
    _set_started(0, _has_started(r.token)),
    _imported_id(r.parent_id), _imported_id(r.tree_id), r.priority,
    r.run_at, r.enqueued_at, r.attempt, r.worker, r.expires_at, r.expires_in, r.keep_done,
    r.redrives, r.dedup_key, r.group_key, r.linked, r.on_dead, r.max_attempts, r.visibility_timeout,
    r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.reason,
    r.error, r.dead_at, r.blocks, r.headers, l.fields -> 'progress', l.fields -> 'payload'
  from import_line l, jsonb_populate_record(null::dead_job, l.fields) r,
    _imported_id(r.settings, 'settings') v (version)
  where l.type = 'dead_job';

  insert into done_job (
    id, queue_id, settings, token, parent_id, priority, outcome, run_at, enqueued_at, attempt,
    max_attempts, worker, expires_at, redrives, dedup_key, group_key, last_error, done_at,
    keep_until, restore_data, headers, progress, payload, result
  )
  select _imported_id(r.id), (select q.id from queue q where q.version = v.version), v.version,
    _set_started(0, _has_started(r.token)),
    _imported_id(r.parent_id), r.priority, r.outcome, r.run_at,
    r.enqueued_at, r.attempt, r.max_attempts, r.worker, r.expires_at, r.redrives, r.dedup_key,
    r.group_key, r.last_error, r.done_at, r.keep_until,
    -- Only an export by release 0002 has this key. The start does not follow from it here.
    r.restore_data - '{lease_end,failed_job_id}'::text[] || jsonb_strip_nulls(jsonb_build_object(
      'failed_job_id', _imported_id(_cancelled_by(r.restore_data)))),
    r.headers,
    l.fields -> 'progress', l.fields -> 'payload', l.fields -> 'result'
  from import_line l, jsonb_populate_record(null::done_job, l.fields) r,
    _imported_id(r.settings, 'settings') v (version)
  where l.type = 'done_job';

  insert into job_error (
    job_id, failed_job_id, number, failed_at, attempt, worker, error, details, sweep_at)
  select _imported_id(r.job_id), _imported_id(r.failed_job_id), r.number, r.failed_at, r.attempt,
    r.worker, r.error, l.fields -> 'details', case when r.number = 1 then _now() end
  from import_line l, jsonb_populate_record(null::job_error, l.fields) r
  where l.type = 'error';

  insert into job_step (
    job_id, created_at, sweep_at, deadline, ended_at, bytes, depth, is_signal, name, signal,
    outcome, value)
  select _imported_id(r.job_id), r.created_at,
    case when row_number() over (partition by r.job_id, r.depth) = 1 then _now() end, r.deadline,
    r.ended_at, coalesce(octet_length((l.fields -> 'value')::text), 0), r.depth, r.is_signal,
    r.name, r.signal, r.outcome, l.fields -> 'value'
  from import_line l, jsonb_populate_record(null::job_step, l.fields - 'value') r
  where l.type = 'step';

  insert into job_wait (job_id, depth, name, signals, sleep, abandoned)
  select _imported_id(r.job_id), r.depth, r.name, r.signals, r.sleep is true, r.abandoned is true
  from import_line l, jsonb_populate_record(null::job_wait, l.fields - 'value') r
  where l.type = 'step' and (r.signals is not null or r.sleep or r.abandoned);

  insert into step_failure (
    job_id, failed_at, sweep_at, depth, attempts, max_attempts, is_final, is_followed, name,
    exception, message, data)
  select _imported_id(r.job_id), r.failed_at, _now(), r.depth, r.attempts, r.max_attempts,
    r.is_final, r.is_followed, r.name, r.exception, r.message, r.data
  from import_line l, jsonb_populate_record(null::step_failure, l.fields) r
  where l.type = 'step_failure';

  insert into retry_state (job_id, sweep_at, retries, failures, state)
  select _imported_id(r.job_id), _now(), r.retries, r.failures, l.fields -> 'state'
  from import_line l, jsonb_populate_record(null::retry_state, l.fields - 'state') r
  where l.type = 'retry_state';

  insert into link (job_id, on_id, child, outcome, error, result)
  select _imported_id(r.job_id), _imported_id(r.on_id), r.child, r.outcome, r.error,
    l.fields -> 'result'
  from import_line l, jsonb_populate_record(null::link, l.fields) r
  where l.type = 'link';

  -- The ids change, so a job's batches of dependents become one row that covers them all.
  insert into passed_over (queue_id, group_key, job_id)
  select distinct (_find_queue(l.fields ->> 'queue')).id,
    case when r.job_id is null then r.group_key end, _imported_id(r.job_id)
  from import_line l, jsonb_populate_record(null::passed_over, l.fields) r
  where l.type = 'unpark';

  released := _import_live_jobs(existing);
  perform _import_expired_leases();
  perform _flag_side_rows(array[o.job_id]), _store_side_options(array[o.job_id], o.options)
  from (
    select _imported_id((l.fields ->> 'job_id')::bigint),
      jsonb_build_object(t.key, l.fields -> t.key)
    from import_line l
    join (
      values ('run_limit', 'max_run_time'), ('retention', 'keep_dead'),
        ('failure_hook', 'on_failure')
    ) t (type, key) on t.type = l.type
  ) o (job_id, options);
  perform _import_schedule_records();
  perform subscribe(l.fields ->> 'pattern', l.fields ->> 'queue')
  from import_line l where l.type = 'subscription';
  -- The queue is missing if it was so in the source, or if an earlier release wrote the export.
  perform _warn_of_follow_up_queue(h.name, 'an imported job')
  from (
    select distinct l.fields #>> '{on_failure,queue}'
    from import_line l where l.type = 'failure_hook'
  ) h (name);
  perform _start_dead_retention(
    array(select _imported_id(l.id) from import_line l where l.type = 'dead_job'));
  -- An existing queue may have a higher group_limit. In an export of 0.13 or earlier, the jobs of a
  -- tenant may be parked behind retries, which now hold no slots.
  -- With a bound, the call omits held groups, whose limits have not changed in a new queue.
  perform _defer_group_unparks(q, case when q.id <> all (existing) then unlimited() end),
    _notify_if_idle(q.id)
  from queue q
  where q.current and q.id = any (existing || array(
    select (select v.id from queue v where v.version = i.new_id)
    from import_id i where i.kind = 'settings'));

  insert into imported_job (queue_id, old_id, digest, job_id)
  select k.queue_id, k.old_id, k.digest, _imported_id(k.old_id) from _jobs_to_import() k
  -- A job is imported again if its tree is.
  on conflict do nothing;

  delete from import_id where true;
  return query
  with removed as (
    -- A queue has one record for each version of its settings.
    delete from import_line l where true
    returning l.type, case when l.type = 'queue' then l.fields ->> 'queue' end as name
  )
  select r.type, case when r.type = 'queue' then count(distinct r.name) else count(*) end
  from removed r where r.type not in ('header', 'end') group by r.type
  union all
  values ('existing_queue', cardinality(existing)), ('released_job', released)
  union all
  select 'existing_job', skipped where skipped > 0
  order by 1;
end
$$;
