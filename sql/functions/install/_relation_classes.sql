-- _relation_classes: returns each table and sequence, except partitions, with its storage class and
-- whether Django's flush empties it.
--
-- Notes:  A test fails for a relation that is missing here.
--         A table with state of jobs must be emptied together with job after a crash, so it has
--         class `jobs`. lane is logged because only create_queue adds the lane of priority 0, and a
--         lane without jobs is valid. _begin_sweep clears schedule.last_job_id, the only logged id
--         of a job on this shard.
--         A flush keeps the sequences, and the tables that describe the installation and its
--         queues. `make sql` copies the names of the others into the Python package.
create or replace function _relation_classes()
returns table (name text, class text, flushed boolean)
language sql
immutable
set search_path from current
as $$
  select unnest(v.names), v.class, v.flushed
  from (
    values
      ('jobs', true, array[
        'job', 'dead_job', 'done_job', 'dedup', 'link', 'job_error', 'job_external_id',
        'run_limit', 'suspect', 'passed_over', 'group_cursor', 'job_retention', 'dead_purge',
        'dead_scan', 'failure_hook', 'follow_up', 'crash_count', 'throttle', 'replacement',
        'attempt_start', 'custom_lease', 'group_throttle', 'passed_producer', 'postponed_job',
        'job_step', 'job_wait', 'step_failure', 'stopping_lease', 'stopped_attempt', 'retry_state',
        'discarded_job', 'imported_job', 'limit_usage', 'parked_rank']),
      ('jobs', false, array[
        'lost_ids', 'mark', 'mark_seq_seq', 'throttle_seq_seq', 'replacement_seq_seq']),
      ('logged', true, array[
        'schedule', 'schedule_declaration', 'schedule_owner', 'moved_jobs', 'schedule_option',
        'queue_minute', 'worker_report', 'group_sweep', 'group_setting', 'pruned_pause',
        'death_count', 'task_minute', 'queue_pause', 'declared_schedule', 'schedule_report',
        'operator_action', 'limit_pause', 'schedule_definition']),
      ('logged', false, array[
        'queue', 'queue_id_seq', 'queue_version_seq', 'queue_option', 'lane',
        'remote_subscription', 'subscription', 'access_grant', 'routine', 'alembic_version',
        'job_id_seq', 'epoch', 'timeline', 'last_sweep', 'sweep_cursor', 'named_limit',
        'task_options_from']),
      ('unlogged', false, array[
        'import_line', 'import_id'])
  ) v (class, flushed, names)
$$;
