"""Calls that delete the bookkeeping rows of a job or queue skip the locked ones."""

import pytest

from harness.races.interleaving import Race, late, lock_all

QUEUE_ROWS = {
    "lane": ("lane", "_lane_id(1, 1)"),
    "group_cursor": ("group_cursor", "_lane_id(1), 1, 1, 'g'"),
    "group_sweep": ("group_sweep", "1, 1, 'g'"),
    "watermark": ("mark", "_lane_id(1), default, now(), 0, now(), 0, now(), now(), false"),
    "key_cursor": ("mark", "_key_cursor_id(1), default, now(), 0, now(), 0, now(), now(), false"),
    "recovery_cursor": (
        "mark",
        "_recovery_cursor_id(_lane_id(1)), default, now(), 0, now(), 0, now(), now(), false",
    ),
    "queue_option": ("queue_option", "1, 'group_order', '\"fifo\"'"),
    "queue_pause": ("queue_pause", "1, now()"),
    "throttle": ("throttle", "1, default, '{}', '{}', '{}', '{}'"),
    "custom_lease": ("custom_lease", "1, now(), now()"),
    "passed_over": ("passed_over", "1, 'g'"),
    "passed_producer": ("passed_producer", "_lane_id(1), now(), now()"),
    "group_setting": ("group_setting", "1, 'g', 2"),
    "group_throttle": ("group_throttle", "1, 'g', now(), '{}', '{}'"),
    "postponed_job": ("postponed_job", "1, 'g', now(), 1"),
    "imported_job": ("imported_job", "1, 1, 1, 1"),
}
JOB_ROWS = {
    "attempt_start": "1, 1, now(), now()",
    "failure_hook": "1, '{}', now()",
    "job_error": "1, 1, 1, now(), now()",
    "job_retention": "1, '1 hour', now()",
    "job_step": "1, now(), now(), null, null, 0, 0, false, 'step'",
    "dead_purge": "1, 0, 1, now()",
    "retry_state": "1, now(), 1, 1",
    "run_limit": "1, 0, '1 hour', null, now()",
    "step_failure": "1, 1, now(), now(), 0, 1, 1, true, false, 'step'",
    "suspect": "1, 1, 1, now()",
}


@pytest.mark.parametrize("row", QUEUE_ROWS)
def test_drop_queue_skips_a_locked_row(stage, row):
    table, values = QUEUE_ROWS[row]
    stage.conn.execute(f"delete from {table}; insert into {table} values ({values})")
    then = {f"count(*) from {table}": 1}
    stage.race(Race([], lock_all(table), "drop_queue('q')", 0, [], then=then))


@pytest.mark.parametrize("table", JOB_ROWS)
def test_discard_leaves_a_locked_side_row_to_sweep(stage, table):
    stage.select("enqueue('q')", "dead_letter_job(1)")
    stage.conn.execute(f"delete from {table}; insert into {table} values ({JOB_ROWS[table]})")
    left = f"count(*) from {table}"
    stage.race(Race([], lock_all(table), "discard_dead(array[1])", 1, [], then={left: 1}))
    assert stage.select(late("count(*) from sweep()"), left) == 0


def test_sweep_skips_a_locked_attempt_start(stage):
    stage.conn.execute(f"insert into attempt_start values ({JOB_ROWS['attempt_start']})")
    sweep, left = late("count(*) > 0 from sweep()"), "count(*) from attempt_start"
    stage.race(Race([], lock_all("attempt_start"), sweep, True, [], then={left: 1}))


def test_sweep_skips_a_locked_crash_count(stage):
    stage.conn.execute("insert into crash_count values (1, 1, now(), 1, 1)")
    sweep, left = late("count(*) > 0 from sweep()"), "count(*) from crash_count"
    stage.race(Race([], lock_all("crash_count"), sweep, True, [], then={left: 1}))


def test_sweep_skips_a_locked_hint_of_a_parked_job(stage):
    stage.conn.execute("insert into parked_rank values (1, 'g', _lane_id(1), now(), 1, now())")
    sweep, left = late("count(*) > 0 from sweep()"), "count(*) from parked_rank"
    stage.race(Race([], lock_all("parked_rank"), sweep, True, [], then={left: 1}))
    assert stage.select(sweep, left) == 0


def test_an_ack_skips_the_locked_hint_of_the_job_that_it_unparks(stage):
    enqueue, claim = "enqueue('q', priority => {}, group_key => 'g')".format, "claim('q', 'w', 9)"
    stage.select("alter_queue('q', group_limit => 2)", enqueue(0), enqueue(0), claim)
    stage.select(enqueue(0), enqueue(1), claim, claim)
    left = "count(*) from parked_rank"
    assert stage.select(left) == 1
    final_jobs = [(2, "running", 1, 1), (3, "waiting", 0, 0), (4, "running", 1, 1)]
    then = {left: 1, f"job_id from {claim}": 4}
    stage.race(Race([], lock_all("parked_rank"), "ack(1, 1)", "acked", final_jobs, then=then))


def test_sweep_skips_a_locked_stopped_attempt(stage):
    stage.conn.execute("insert into stopped_attempt values (1, 1)")
    sweep, left = "count(*) > 0 from sweep()", "count(*) from stopped_attempt"
    stage.race(Race([], lock_all("stopped_attempt"), sweep, True, [], then={left: 1}))
    assert stage.select(sweep, left) == 0


def test_sweep_skips_a_locked_stopping_lease(stage):
    stage.conn.execute("insert into stopping_lease values (1, 1)")
    sweep, left = "count(*) > 0 from sweep()", "count(*) from stopping_lease"
    stage.race(Race([], lock_all("stopping_lease"), sweep, True, [], then={left: 1}))
    assert stage.select(sweep, left) == 0


def test_sweep_skips_a_locked_follow_up(stage):
    stage.conn.execute("insert into follow_up values (1, now(), now(), null, 2, 'q')")
    sweep, left = late("count(*) > 0 from sweep()"), "count(*) from follow_up"
    stage.race(Race([], lock_all("follow_up"), sweep, True, [], then={left: 1}))


def test_replacement_skips_the_locked_row_of_a_suspect(stage):
    put = "outcome from enqueue('q', dedup_key => 'k', dedup_mode => 'replace')"
    stage.select(put, "release(job_id, token) from claim('q', 'w')")
    stage.conn.execute(f"insert into suspect values ({JOB_ROWS['suspect']})")
    stage.race(Race([], lock_all("suspect"), put, "replaced", [(1, "ready", 0, 1)]))


def test_sweep_skips_a_locked_record_of_deferred_dependents(stage):
    stage.conn.execute("insert into passed_over (queue_id, job_id) values (1, 1)")
    sweep, left = "count(*) > 0 from sweep()", "count(*) from passed_over"
    stage.race(Race([], lock_all("passed_over"), sweep, True, [], then={left: 1}))
    assert stage.select(sweep, left) == 0


def test_sweep_skips_a_locked_record_of_a_producer(stage):
    stage.conn.execute("insert into passed_producer values (_lane_id(1), now(), now())")
    sweep, left = "count(*) > 0 from sweep()", "count(*) from passed_producer"
    stage.race(Race([], lock_all("passed_producer"), sweep, True, [], then={left: 1}))
    assert stage.select(sweep, left) == 0


def test_a_claim_with_its_own_timeout_skips_a_locked_period(stage):
    stage.select("enqueue('q')")
    stage.conn.execute("insert into custom_lease values (1, now(), now() + '59 min 59 s')")
    claim = "count(*) from claim('q', 'w', 1, '1 hour')"
    then = {"count(*) from custom_lease": 2, "get_started_at(1) is null": True}
    stage.race(Race([], lock_all("custom_lease"), claim, 1, [(1, "running", 1, 1)], then=then))


@pytest.mark.parametrize(
    "table",
    ["dead_purge", "failure_hook", "job_retention", "job_step", "retry_state", "step_failure"],
)
def test_sweep_skips_a_locked_side_row_of_a_live_job(stage, table):
    stage.select("enqueue('q')")
    stage.conn.execute(f"insert into {table} values ({JOB_ROWS[table]})")
    sweep, then = late("count(*) > 0 from sweep()"), {f"count(*) from {table}": 1}
    stage.race(Race([], lock_all(table), sweep, True, [(1, "ready", 0, 0)], then=then))


def test_discard_keeps_the_row_through_which_sweep_finds_a_locked_signal(stage):
    given = ["enqueue('q')", "signal(1, 'first')", "signal(1, 'second')", "dead_letter_job(1)"]
    lock, left = lock_all("job_step where name = 'second'"), "count(*) from job_step"
    stage.race(Race(given, lock, "discard_dead(array[1])", 1, [], then={left: 2}))
    assert stage.select(late("count(*) from sweep()"), left) == 0


def test_discard_leaves_a_locked_wait_to_sweep(stage):
    wait = "wait_for_any(1, 1, 'review', '{yes,no}')"
    given = ["enqueue('q')", "claim('q', 'w')", wait, "dead_letter_job(1)"]
    left = "count(*) from job_wait"
    stage.race(Race(given, lock_all("job_wait"), "discard_dead(array[1])", 1, [], then={left: 1}))
    assert stage.select(late("count(*) from sweep()"), left) == 0


def test_redrive_skips_a_locked_purge_time(stage):
    given = ["""enqueue('q', options => '{"keep_dead": "1 hour"}')""", "dead_letter_job(1)"]
    redrive, then = "count(*) from redrive('{1}')", {"count(*) from dead_purge": 1}
    stage.race(Race(given, lock_all("dead_purge"), redrive, 1, [(1, "ready", 0, 0)], then=then))


def test_release_of_an_unknown_task_ignores_the_locked_start_of_an_earlier_attempt(stage):
    claim = "claim('q', 'w')"
    given = ["enqueue('q')", claim, "heartbeat(1, 1)", "release(1, 1)", claim]
    release = """outcome from settle_and_claim('{q}', 'w', 0, '{1}', '{2}', '{release}',
        errors => '{unknown task}')"""
    then = {"array_agg(unknown_task order by token) from attempt_start": [None, True]}
    jobs = [(1, "ready", 0, 2)]
    stage.race(Race(given, lock_all("attempt_start"), release, "released", jobs, then=then))


def test_sweep_skips_a_locked_record_of_a_discarded_job(stage):
    stage.conn.execute("insert into discarded_job values (1)")
    sweep, left = "count(*) > 0 from sweep()", "count(*) from discarded_job"
    stage.race(Race([], lock_all("discarded_job"), sweep, True, [], then={left: 1}))
    assert stage.select(sweep, left) == 0


def test_sweep_skips_the_locked_external_id_of_a_discarded_job(stage):
    given = [
        "alter_queue('q', keep_done => '1 day')",
        """enqueue('q', options => '{"external_id": "order-1"}')""",
        "ack(job_id, token) from claim('q', 'w')",
        late("count(*) from sweep()"),
        "discard_done(1)",
    ]
    sweep, left = "count(*) > 0 from sweep()", "count(*) from job_external_id"
    stage.race(Race(given, lock_all("job_external_id"), sweep, True, [], then={left: 1}))
    assert stage.select(sweep, sweep, left) == 0


def test_sweep_skips_a_locked_recovery_cursor(stage):
    stage.select("enqueue('q')", "claim('q', 'w')", "_move_recovery_cursor(_lane_id(1), now(), 1)")
    cursor = "mark where lane_id = _recovery_cursor_id(_lane_id(1))"
    sweep, then = late("count(*) > 0 from sweep()"), {f"count(*) from {cursor}": 1}
    stage.race(Race([], lock_all(cursor), sweep, True, [(1, "ready", 1, 1)], then=then))


def test_an_action_skips_the_locked_key_of_an_old_one(stage):
    stage.conn.execute("insert into operator_action values ('old', now() - interval '2 days')")
    left = "count(*) from operator_action where key = 'old'"
    begin = "is_first from begin_action('first')"
    stage.race(Race([], lock_all("operator_action"), begin, True, [], then={left: 1}))
    assert stage.select("is_first from begin_action('second')", left) == 0
