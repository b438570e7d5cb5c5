"""The SQL functions for the attempts of steps and for waiting for children."""

from datetime import timedelta

import pytest

from pgq_sql import ChildrenWait, InvalidArgument, InvalidState, PayloadTooLarge

MINUTE = timedelta(minutes=1)
FAILURE = {"exception": "Declined", "message": "no funds", "data": {"code": None}}


def claim(client, queue="q"):
    (job,) = client.claim(queue, "w")
    return job.job_id, job.token


def fail_for_good(client, lease, name="ship"):
    return client.fail_step(
        *lease, name, 1, exception_name="Declined", message="no funds", data={"code": None}
    )


def outcomes(client, job_id):
    return {one.name: (one.outcome, one.attempts) for one in client.get_step_failures(job_id)}


def test_a_step_counts_one_failure_for_each_claim(client):
    job = client.enqueue("q", max_attempts=1, retry_delay=MINUTE, retry_jitter=(1, 1)).job_id
    for attempt in (1, 2):
        lease = claim(client)
        for _ in range(2):
            failed = client.fail_step(*lease, "ship", 3, message=f"try {attempt}")
            assert (failed.outcome, failed.attempts) == ("retry", attempt)
            assert failed.delay == attempt * MINUTE
        assert client.get_steps(job) == []
        client.release(*lease)
    lease = claim(client)
    assert client.fail_step(*lease, "ship", 3).outcome == "failed"
    assert client.get_job(job).attempt == 1
    errors = [one.error for one in client.get_job_errors(job)]
    assert errors == ['step "ship": try 1', 'step "ship": try 2', 'step "ship"']


def test_a_final_failure_never_changes(client):
    job = client.enqueue("q").job_id
    lease = claim(client)
    assert fail_for_good(client, lease).failure == FAILURE
    client.release(*lease)
    lease = claim(client)
    assert client.fail_step(*lease, "ship", 9, message="other").failure == FAILURE
    assert [(one.kind, one.value) for one in client.get_steps(job)] == [("failure", FAILURE)]
    with pytest.raises(InvalidState, match="failed for good"):
        client.save_step(*lease, "ship", 1)


def test_a_step_that_succeeds_later_is_saved(client):
    job = client.enqueue("q").job_id
    lease = claim(client)
    client.fail_step(*lease, "ship", 2)
    client.save_step(*lease, "ship", 1)
    assert client.fail_step(*lease, "ship", 1).outcome == "saved"
    assert outcomes(client, job) == {"ship": ("saved", 1)}


def test_bad_calls_change_nothing(client):
    job = client.enqueue("q").job_id
    _, token = lease = claim(client)
    with pytest.raises(InvalidArgument):
        client.fail_step(*lease, "ship", 0)
    with pytest.raises(PayloadTooLarge):
        client.fail_step(*lease, "ship", 1, data="x" * 70000)
    assert client.fail_step(job, token + 1, "ship", 1).outcome == "lost"
    assert client.begin_step(job, token + 1) == client.rerun_for_children(job, token + 1) == "lost"
    assert client.wait_for_children(job, token + 1).outcome == "lost"
    assert outcomes(client, job) == {}


@pytest.mark.parametrize("way", ["dead job", "dead letter", "export"])
def test_a_redrive_keeps_only_the_failures_after_which_the_job_went_on(client, conn, way):
    if way == "dead letter":
        client.create_queue("letters")
        client.alter_queue("q", dead_letter_queue="letters")
    client.enqueue("q")
    lease = claim(client)
    fail_for_good(client, lease, "followed")
    assert client.begin_step(*lease) == "begun"
    fail_for_good(client, lease, "last")
    client.fail_step(*lease, "retrying", 5)
    client.dead_letter(*lease)
    if way == "export":
        lines = [row[0] for row in conn.execute("select pgq_sql.export_jobs(array['q'])")]
        client.discard_dead([lease[0]])
        conn.execute("select pgq_sql.import_jobs(%s)", [lines])
    if way == "dead letter":
        client.redrive_queue("letters")
    else:
        client.redrive(queue="q")
    job, _ = claim(client)
    assert outcomes(client, job) == {"followed": ("failed", 1)}
    assert [one.value for one in client.get_steps(job)] == [FAILURE]


def test_an_operator_reopens_a_step(client):
    job = client.enqueue("q").job_id
    lease = claim(client)
    fail_for_good(client, lease)
    client.begin_step(*lease)
    assert client.reopen_step(job, "ship") == "running"
    client.dead_letter(*lease)
    assert client.reopen_step(job, "other") == "not failed"
    assert client.reopen_step(job, "ship") == "reopened"
    assert client.reopen_step(job + 1, "ship") == "gone"
    client.redrive([job])
    assert client.save_step(*claim(client), "ship", 1).outcome == "saved"


def test_failures_end_with_their_job(client, conn):
    client.alter_queue("q", keep_done=timedelta(0))
    job = client.enqueue("q", dedup_key="k").job_id
    lease = claim(client)
    fail_for_good(client, lease)
    client.release(*lease)
    client.enqueue("q", dedup_key="k", dedup_mode="replace")
    assert outcomes(client, job) == {}
    lease = claim(client)
    fail_for_good(client, lease)
    client.ack(*lease)
    conn.execute("update pgq_sql.step_failure set sweep_at = now()")
    client.sweep()
    assert conn.execute("select count(*) from pgq_sql.step_failure").fetchone() == (0,)


@pytest.mark.parametrize("group", [None, "g"])
def test_each_wait_returns_the_children_of_its_stage(client, group):
    job = client.enqueue("q", group_key=group, max_attempts=1).job_id
    lease = claim(client)
    assert client.wait_for_children(*lease, "none") == ChildrenWait("ended", 0)
    for stage in (1, 2):
        child = client.enqueue("q", parent_id=job, group_key=group).job_id
        assert client.wait_for_children(*lease, "none") == ChildrenWait("ended", 0)
        assert client.wait_for_children(*lease, str(stage)) == ChildrenWait("waiting", None)
        lease = claim(client)
        assert lease[0] == child
        client.ack(*lease)
        lease = claim(client)
        assert client.wait_for_children(*lease, str(stage)) == ChildrenWait("ended", stage)
    assert client.wait_for_children(*lease, "1") == ChildrenWait("ended", 1)
    assert client.get_job(job).attempt == 1
    client.ack(*lease)
    assert client.get_job(job).state == "done"


def test_on_dead_applies_to_a_child_that_died_before_the_wait(client):
    job = client.enqueue("q", on_dead="cancel").job_id
    lease = claim(client)
    client.dead_letter_job(client.enqueue("q", parent_id=job).job_id)
    assert client.wait_for_children(*lease).outcome == "waiting"
    assert client.claim("q", "w") == []
    assert client.get_job(job).state == "cancelled"


def test_a_run_is_repeated_only_for_children_that_it_has_not_seen(client):
    job = client.enqueue("q").job_id
    lease = claim(client)
    assert client.rerun_for_children(*lease) == "none"
    child = client.enqueue("q", parent_id=job).job_id
    client.ack(*claim(client))
    assert client.rerun_for_children(*lease, seen=[child]) == "none"
    assert client.rerun_for_children(*lease, known=1) == "none"
    assert client.rerun_for_children(*lease) == "acked"
    (again,) = client.claim("q", "w")
    assert (again.job_id, again.children, again.attempt) == (job, 1, 1)
