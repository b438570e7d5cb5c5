"""Reports of a crash, an outage or a postponement that race with the end of the job's lease."""

import pytest

from harness.races.interleaving import Race, late, lock_all
from support.postgres.servers import wait_for_lock
from support.postgres.sql import Call

CLAIM = "job_id from claim('q', 'w')"
SWEEP = late("count(*) from sweep()")
CRASHES = "coalesce(max(crashes), 0) from crash_count"
REPORTED_ERRORS = "count(*) from get_job_errors(1) where error = 'reported'"

RECOVERED = [(1, "ready", 1, 1)]


def settle(action, *tokens):
    """Returns a step that settles job 1 once for each token."""
    count = len(tokens)
    return (
        f"array_agg(outcome) from settle_and_claim('{{}}', 'w', 0, array{[1] * count},"
        f" array{list(tokens)}, array{[action] * count}, errors => array{['reported'] * count})"
    )


def end_the_lease_during(stage, step):
    """Returns the result of a step that waits for job 1 while its lease ends."""
    holder, waiter = stage.session(), stage.session()
    with holder.transaction():
        holder.execute("select from job for update")
        call = Call(waiter, f"select {step}")
        wait_for_lock(stage.conn, waiter.info.backend_pid)
        holder.execute("update job set lease_until = _now()")
    return call.end()


@pytest.fixture
def stage(stage):
    stage.select("enqueue('q')", CLAIM)
    return stage


@pytest.mark.parametrize("action", ["crash", "postpone"])
@pytest.mark.parametrize("invalid", ["token", "lease"])
def test_a_lost_lease_records_nothing(stage, action, invalid):
    step = settle(action, 9) if invalid == "token" else late(settle(action, 1))
    assert stage.select(step) == ["lost"]
    assert (stage.select(CRASHES), stage.select(REPORTED_ERRORS)) == (0, 0)


@pytest.mark.parametrize("action", ["crash", "postpone"])
@pytest.mark.parametrize("tokens", [(1,), (1, 9), (9, 1)], ids=str)
def test_a_lease_that_a_retry_is_ending_records_nothing(stage, action, tokens):
    lost, then = ["lost"] * len(tokens), {CRASHES: 0, REPORTED_ERRORS: 0}
    second = settle(action, *tokens)
    stage.race(Race([], "retry(1, 1)", second, lost, RECOVERED, waits=True, then=then))


def test_a_crash_is_not_counted_for_a_lease_that_ends_during_the_lock_wait(stage):
    assert end_the_lease_during(stage, settle("crash", 1)) == ["lost"]
    assert stage.select(CRASHES) == 0


def test_a_postponement_skips_the_locked_entry_of_its_period(stage):
    given = [settle("postpone", 1), "promote(1)", CLAIM]
    lock = lock_all("job_error")
    final_jobs, then = [(1, "running", 1, 3)], {REPORTED_ERRORS: 1, late(CLAIM): 1}
    stage.race(Race(given, lock, settle("postpone", 2), ["released"], final_jobs, then=then))


def test_an_outage_undoes_the_crash_that_a_sweep_is_counting(stage):
    outage = late("report_outage('{1}', '{1}')")
    stage.race(Race([], SWEEP, outage, "", RECOVERED, waits=True, then={CRASHES: 0}))


def test_an_outage_covers_a_lease_that_ends_during_the_lock_wait(stage):
    end_the_lease_during(stage, "report_outage('{1}', '{1}')")
    assert stage.select(SWEEP, CRASHES) == 0


@pytest.mark.parametrize("earlier_crashes", [0, 1])
def test_an_outage_skips_a_locked_count_that_no_longer_applies(stage, earlier_crashes):
    if earlier_crashes:
        stage.select(settle("crash", 1), CLAIM)
    token = 1 + earlier_crashes
    stage.select(SWEEP)
    stage.conn.execute("insert into crash_count values (1, 0, now(), 0, 1)")
    lock = "token from crash_count where token = 0 for update"
    outage = late(f"report_outage('{{1}}', '{{{token}}}')")
    then = {f"{CRASHES} where token = {token}": earlier_crashes}
    stage.race(Race([], lock, outage, "", [(1, "ready", token, token)], then=then))
