-- _own_objects: returns the signature of each function, and the name of each table, view, sequence
-- and type, that this release or an earlier one installs.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  `make sql` generates this file. Do not edit it. A signature is written as regprocedure
--         prints it, without quotes. A migration can leave objects of earlier releases in place.
--         The names of the releases up to 0008 are in _early_objects.sql.
create or replace function _own_objects()
returns table (kind text, name text)
language plpgsql
immutable
rows 1000
set search_path from current
as $$
begin
  return query select o.kind, o.name from _early_objects() o;
  return query select 'function', unnest(array[
    '_advice_lock_key(text,bigint)',
    '_advice_observations()',
    '_advice_session_state()',
    '_advice_state()',
    '_begin_claim(text,text,integer,interval,bigint,bigint)',
    '_choose_candidates(queue,integer,bigint,boolean,boolean,integer,bigint,boolean)',
    '_claim_must_maintain(bigint,boolean)',
    '_claim_one_queue(text,text,integer,interval,bigint,boolean,bigint,boolean)',
    '_claim_under_limits(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint)',
    '_confirm_pruning(schedule_declaration,boolean,timestamp with time zone)',
    '_cost_of_ending()',
    '_count_and_hold_groups(queue,group_state[],text[],timestamp with time zone,bigint)',
    '_death_findings()',
    '_early_objects()',
    '_ended_by_lease(text)',
    '_ended_transactions()',
    '_evaluate_dependencies(bigint[],bigint)',
    '_evaluate_next_in_groups(queue,text[],bigint)',
    '_evaluate_next_in_lanes(bigint,integer,bigint)',
    '_expired_lease_hint()',
    '_group_may_start(queue,text,timestamp with time zone,bigint)',
    '_history_indexes()',
    '_history_partitions()',
    '_index_history(regclass)',
    '_index_unused_history()',
    '_irregular_history(bigint[],timestamp with time zone,integer)',
    '_is_maintained_by_others(bigint)',
    '_is_open_to_public()',
    '_is_worker_label(text)',
    '_job_writes()',
    '_known_options()',
    '_last_failed_run(job,timestamp with time zone)',
    '_latest_failures(bigint,integer)',
    '_lock_and_cancel_batch(jsonb,bigint[],boolean,boolean)',
    '_lock_recoverable_jobs(bigint,mark,integer,integer,integer,timestamp with time zone)',
    '_lost_race(queue)',
    '_maintenance_is_pausing(bigint)',
    '_max_maintenance_pause()',
    '_mean_failed_seconds(task_minute)',
    '_missing_schedules(timestamp with time zone)',
    '_move_legacy_history()',
    '_move_recovery_cursor(bigint,timestamp with time zone,bigint)',
    '_new_write_limit()',
    '_next_side_row_check(bigint,timestamp with time zone,timestamp with time zone)',
    '_notify_findings()',
    '_notify_waiters()',
    '_open_write_budget()',
    '_park_backlogs(bigint[],integer)',
    '_park_blocked_groups(queue,integer,bigint,boolean)',
    '_pause_sweeps(bigint,interval)',
    '_polling_lock_key(timestamp with time zone)',
    '_polling_period_end(timestamp with time zone)',
    '_rank_lock_key(timestamp with time zone,integer)',
    '_ready_jobs_go_first(bigint)',
    '_recent_history(bigint[],timestamp with time zone,integer)',
    '_record_discarded_jobs(bigint[])',
    '_recovery_cursor_id(bigint)',
    '_release_advice_lock()',
    '_reserve_writes(integer)',
    '_run_claim(text,text,integer,interval,bigint,boolean,bigint,boolean,boolean)',
    '_run_claim_rounds(text,text,integer,interval,bigint,boolean,boolean,boolean,bigint)',
    '_sample_dead_by_error(text,bigint[],bigint[])',
    '_sample_pages(regclass)',
    '_sample_retrying_by_error(bigint[])',
    '_sampling_lock_key(bigint)',
    '_scale_sample(bigint,bigint,bigint)',
    '_scan_by_run_time(queue,integer,boolean,integer,boolean,bigint)',
    '_scan_in_turn(queue,integer,boolean,boolean,bigint)',
    '_search_history_index(jsonb,integer)',
    '_search_jobs(jsonb,bigint,integer,bigint,integer)',
    '_set_advice_state(jsonb)',
    '_set_write_limit(bigint)',
    '_slowly_failing_jobs(timestamp with time zone)',
    '_starts_with_blocked_groups(queue)',
    '_starts_with_expired_job(bigint,timestamp with time zone)',
    '_sweep_discarded_jobs(integer)',
    '_sweep_pause_end(bigint)',
    '_sweep_stopped_attempts(integer)',
    '_try_advice_lock(bigint)',
    '_with_postponed_side_rows(bigint[])',
    '_without_key(jsonb,text)',
    '_write_limit_for(integer,bigint)',
    '_writes_left()',
    '_writes_until(bigint)',
    'wait_advice()']);
  return query select 'relation', unnest(array[
    'discarded_job',
    'stopped_attempt']);
end
$$;
