-- _storage_classes: returns each table and sequence, and whether it is unlogged in an installation
-- with the given storage.
--
-- Notes:  A table with state of jobs must be emptied together with job, so it has class `jobs`.
--         Partitions have the class of their parent. A test fails for a relation that is missing
--         here.
--         lane is logged because only create_queue adds the lane of priority 0, and a lane without
--         jobs is valid. _begin_sweep clears schedule.last_job_id, the only logged id of a job
--         on this shard.
create or replace function _storage_classes(unlogged_jobs boolean)
returns table (relation regclass, unlogged boolean)
language sql
stable
set search_path from current
set jit = off
as $$
  with recursive classified (relation, class) as (
    select unnest(v.relations)::regclass::oid, v.class
    from (
      values
        ('jobs', array[
          'job', 'dead_job', 'done_job', 'dedup', 'link', 'job_error',
          'job_external_id', 'run_limit', 'suspect', 'passed_over', 'group_cursor', 'lost_ids',
          'job_retention', 'dead_purge', 'dead_scan', 'failure_hook', 'follow_up', 'crash_count',
          'mark', 'mark_seq_seq', 'throttle', 'throttle_seq_seq', 'replacement',
          'replacement_seq_seq', 'attempt_start', 'custom_lease', 'group_throttle',
          'passed_producer', 'postponed_job', 'job_step', 'job_wait', 'step_failure',
          'stopping_lease', 'stopped_attempt', 'retry_state', 'discarded_job', 'imported_job']),
        ('logged', array[
          'queue', 'queue_id_seq', 'queue_version_seq', 'queue_option', 'lane', 'schedule',
          'schedule_declaration', 'schedule_owner', 'moved_jobs', 'remote_subscription',
          'schedule_option', 'subscription', 'access_grant', 'routine', 'alembic_version',
          'queue_minute', 'worker_report', 'job_id_seq', 'epoch', 'timeline', 'last_sweep',
          'sweep_cursor', 'group_sweep', 'group_setting', 'pruned_pause', 'death_count',
          'task_minute', 'queue_pause', 'declared_schedule', 'schedule_report', 'operator_action']),
        ('unlogged', array['import_line', 'import_id'])
    ) v (class, relations)
    union all
    select unnest(array(select i.inhrelid from pg_inherits i where i.inhparent = p.relation)),
      p.class
    from classified p
  )
  select c.relation::regclass, c.class = 'unlogged' or (c.class = 'jobs' and unlogged_jobs)
  from classified c
  where (select r.relkind from pg_class r where r.oid = c.relation) <> 'p'
$$;
