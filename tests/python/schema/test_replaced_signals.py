"""The job of the latest request gets the signals that an earlier one has not received."""

from datetime import timedelta

import pytest

MODES = {
    "replace": {"dedup_mode": "replace"},
    "debounce": {"dedup_mode": "debounce", "dedup_for": timedelta(hours=1)},
}


def request(client, mode="replace"):
    return client.enqueue("q", dedup_key="k", **MODES[mode]).job_id


def start(client, job_id):
    client.promote(job_id)
    (job,) = client.claim("q", "w")
    assert job.job_id == job_id
    return job


def received(client, job, name):
    wait = client.wait_for(job.job_id, job.token, name, timedelta(0))
    return wait.value if wait.outcome == "signalled" else wait.outcome


def start_with_signals(client, mode="replace"):
    """Return a running job that has received `taken`, but not `kept`."""
    job = start(client, request(client, mode))
    client.signal(job.job_id, "taken", 1)
    client.signal(job.job_id, "kept", 2)
    assert received(client, job, "taken") == 1
    return job


@pytest.mark.parametrize("mode", MODES)
def test_a_signal_that_wakes_a_job_reaches_its_replacement(client, mode):
    job = start(client, request(client, mode))
    assert client.wait_for(job.job_id, job.token, "go").outcome == "waiting"
    assert client.signal(job.job_id, "go", 7) == "delivered"
    assert request(client, mode) == request(client, mode) == job.job_id
    assert received(client, start(client, job.job_id), "go") == 7


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("end", [None, "retry", "release", "dead_letter"])
def test_only_unreceived_signals_are_passed_on(client, mode, end):
    job = start_with_signals(client, mode)
    if end:  # The request finds the job running, and so gets a successor.
        latest = request(client, mode)
        assert getattr(client, end)(job.job_id, job.token) == "cancelled"
    else:
        client.release(job.job_id, job.token)
        latest = request(client, mode)
    job = start(client, latest)
    assert [received(client, job, name) for name in ("taken", "kept")] == ["timed out", 2]


def test_a_successor_keeps_its_own_signal(client):
    job = start_with_signals(client)
    successor = request(client)
    assert client.signal(successor, "kept", 3) == "stored"
    assert client.wait_for(job.job_id, job.token, "other").outcome == "waiting"
    assert received(client, start(client, successor), "kept") == 3


@pytest.mark.parametrize("is_running", [False, True])
def test_sweeps_delete_the_signals_after_their_job(client, conn, is_running):
    client.alter_queue("q", keep_done=timedelta(0))
    job = start_with_signals(client)
    if is_running:
        request(client)
    client.release(job.job_id, job.token)
    job = start(client, request(client))
    client.ack(job.job_id, job.token)
    conn.execute("update pgq_sql.job_step set sweep_at = '2000-01-01' where sweep_at is not null")
    client.sweep()
    assert conn.execute("select count(*) from pgq_sql.job_step").fetchone() == (0,)
