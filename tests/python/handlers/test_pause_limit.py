"""`PauseLimit` has the same effect in every mode."""

from datetime import timedelta

import pytest

from pgq_sql import BatchConsumer, PauseGroup, PauseLimit, Snooze
from pgq_sql.tasks import Limit, Tasks
from support.postgres.servers import wait_until
from support.worker.modes import MODES, Mode
from support.worker.workers import running, states

HOUR = timedelta(hours=1)
THREADS = Mode("threads", typed=False)


@pytest.fixture(autouse=True)
def limits(client):
    for name in "abc":
        client.create_limit(name, 100, HOUR)
    client.alter_queue("q", limits=["a", "b"])


def paused(client):
    return [one.name for one in client.limits() if one.paused]


def run_once(mode, client, handlers=None, released=1):
    """A worker with `until_idle` would wait for the end of the pause."""
    if mode.is_drain:
        assert mode.run(client, handlers, reraise=True).released == released
        return
    with mode.running(client, handlers) as worker:
        wait_until(lambda: worker.report.released == released, 60)


def throttle(_job, names):
    raise PauseLimit(names, HOUR)


def throttle_batch(_batch):
    raise PauseLimit(Limit("a", 100, HOUR), HOUR)


def throttle_in_step(job, name):
    job.step("call", lambda: throttle(job, name), max_attempts=1)


def throttle_in_group(_job, _):
    raise ExceptionGroup("all", [Snooze(3 * HOUR), PauseLimit("a", HOUR), PauseGroup(2 * HOUR)])


def test_it_pauses_the_limits_and_uses_no_attempt(mode, client, conn):
    mode.enqueue(client, throttle, ["a", "c"])
    mode.enqueue(client, throttle, ["b"])
    run_once(mode, client)
    assert (paused(client), states(conn)) == (["a", "c"], [("ready", 0)] * 2)


def test_a_job_that_costs_more_than_a_whole_limit_uses_an_attempt(mode, client, conn):
    client.alter_queue("q", max_attempts=2)
    mode.enqueue(client, throttle, ["a"], headers={"cost": {"b": 101}})
    assert mode.run(client).retried == 1
    assert (paused(client), states(conn)) == (["a"], [("scheduled", 1)])
    error, delay = conn.execute("select last_error, run_at - now() from pgq_sql.jobs").fetchone()
    assert error == "PauseLimit: the job costs more than the whole limit b"
    assert 19 * HOUR < delay <= 20 * HOUR


def test_such_a_job_is_dead_after_its_last_attempt(client):
    job = client.enqueue("q", headers={"cost": {"a": 101}}, max_attempts=1)
    assert THREADS.run(client, lambda job: throttle(job, "a")).dead == 1
    assert client.get_result(job.job_id).state == "dead"


@pytest.mark.parametrize("cost", [{"a": 100}, {"c": 101}, None])
def test_a_job_that_fits_the_limits_of_its_queue_keeps_its_attempt(client, conn, cost):
    client.enqueue("q", headers={"cost": cost})
    run_once(THREADS, client, lambda job: throttle(job, "a"))
    assert states(conn) == [("ready", 0)]


@pytest.mark.parametrize("mode", [one for one in MODES if not one.typed], ids=str)
def test_a_batch(mode, client, conn):
    client.enqueue("q")
    run_once(mode, client, BatchConsumer(throttle_batch, size=3))
    assert (paused(client), states(conn)) == (["a"], [("ready", 0)])


@pytest.mark.parametrize("function", [throttle_in_step, throttle_in_group])
def test_a_step_and_an_exception_group(client, conn, function):
    THREADS.enqueue(client, function, "a")
    run_once(THREADS, client)
    assert (paused(client), states(conn)) == (["a"], [("ready", 0)])


def test_a_transactional_task_rolls_back_but_pauses(client, conn):
    tasks = Tasks(client)

    @tasks.task(queue="q", transactional=True)
    def call(own) -> None:
        own.execute("insert into notes (text) values ('undone')")
        raise PauseLimit("a", HOUR)

    call.enqueue()
    with running(worker := tasks.worker()):
        wait_until(lambda: worker.report.released == 1)
    assert (paused(client), states(conn)) == (["a"], [("ready", 0)])
    assert conn.execute("select from pgq_sql.jobs, notes").fetchall() == []


@pytest.mark.parametrize(
    ("names", "expected", "state"),
    [(["a", "typo\0"], ["a"], "ready"), (["typo"], [], "scheduled"), (["c"], ["c"], "scheduled")],
)
def test_a_job_waits_even_if_no_limit_of_its_queue_is_paused(
    client, conn, caplog, names, expected, state
):
    client.enqueue("q")
    run_once(THREADS, client, lambda job: throttle(job, names))
    assert (paused(client), states(conn)) == (expected, [(state, 0)])
    assert ("cannot pause limit 'typo" in caplog.text) == (names != ["c"])


@pytest.mark.parametrize("duration", [timedelta(0), -HOUR, timedelta(microseconds=1)])
def test_no_duration_resumes(client, duration):
    def handle(_job):
        client.pause_limit("a", HOUR)  # as by another worker
        raise PauseLimit("a", duration)

    client.enqueue("q")
    run_once(THREADS, client, handle)
    assert paused(client) == ["a"]


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (("a", 20), TypeError),
        (("a", None), TypeError),
        ((HOUR, "a"), TypeError),
        (([], HOUR), ValueError),
        (("a", timedelta.max), ValueError),
    ],
)
def test_bad_arguments(arguments, error):
    with pytest.raises(error, match=r"limit|duration"):
        PauseLimit(*arguments)
