"""The time until which a claim postpones a job never becomes the job's own run time."""

from datetime import UTC, datetime, timedelta

import pytest

MINUTES = timedelta(minutes=30)


@pytest.fixture(params=["new", "retried"])
def postponed(request, client):
    """The id of a postponed job, and the end of its pause. A retried job holds its group's slot."""
    client.alter_queue("q", keep_done=MINUTES)
    job_id = client.enqueue("q", "x", group_key="g", dedup_key="k").job_id
    if request.param == "retried":
        (job,) = client.claim("q", "w")
        client.retry(job_id, job.token, delay=timedelta(0))
    until = datetime.now(UTC) + MINUTES
    client.pause_group("q", "g", until=until)
    assert client.claim("q", "w") == []
    assert client.next_run_at("q") == until
    return job_id, until


@pytest.mark.parametrize(
    ("remove", "bring_back"),
    [
        ("suspend", lambda client, job_id: client.resume(job_id)),
        ("cancel", lambda client, job_id: client.restore_job(job_id)),
        ("dead_letter_job", lambda client, job_id: client.redrive([job_id])),
    ],
    ids=["suspend", "cancel", "dead_letter_job"],
)
def test_a_job_that_returns_after_the_pause_is_due(client, postponed, remove, bring_back):
    job_id, _ = postponed
    getattr(client, remove)(job_id)
    client.resume_group("q", "g")
    bring_back(client, job_id)
    assert [job.job_id for job in client.claim("q", "w")] == [job_id]


@pytest.mark.parametrize("mode", ["replace", "debounce"])
def test_a_replaced_job_starts_when_the_group_is_resumed(client, postponed, mode):
    window = {"dedup_for": timedelta(microseconds=1000)} if mode == "debounce" else {}
    client.enqueue("q", "y", group_key="g", dedup_key="k", dedup_mode=mode, **window)
    client.resume_group("q", "g")
    assert client.get_job(postponed[0]).run_at < postponed[1] - MINUTES / 2
    assert (client.next_run_at("q") or datetime.now(UTC)) < postponed[1] - MINUTES / 2


def test_a_run_time_that_equals_the_end_of_the_pause_is_kept(client, postponed):
    _, until = postponed
    client.enqueue("q", "y", group_key="g", dedup_key="k", dedup_mode="replace", run_at=until)
    client.resume_group("q", "g")
    assert (client.claim("q", "w"), client.next_run_at("q")) == ([], until)
