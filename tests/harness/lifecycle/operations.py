"""The operations of the matrix. Each changes the job "x" and records what must be true then."""

from dataclasses import dataclass
from functools import partial

import pytest

from harness.lifecycle.cell import BACKOFF, HOUR, SECOND
from pgq_sql import InvalidArgument, router

OPERATIONS = {}


@dataclass(frozen=True)
class Operation:
    apply: object
    functions: list
    """The public SQL functions that it stands for."""
    job: dict
    """The options that it requires of the job."""
    in_lab: bool
    """Its cells run only in the lab, because it resembles another operation."""

    @property
    def needs_router(self):
        return self.apply.func is move


def operation(name, functions, *, job=None, in_lab=False, **arguments):
    def register(apply):
        OPERATIONS[name] = Operation(
            partial(apply, **arguments), functions.split(), job or {}, in_lab
        )
        return apply

    return register


def record(cell, fate):
    expected = cell.expected
    expected.fate, expected.fate_at = fate, cell.now
    if expected.restarted:
        expected.attempt = 0
    cell.advance(SECOND)


def settle(cell, job, action, how, *errors):
    """Settle a job with the single, the batch or the combined function. Return the outcome."""
    if how == "one":
        return getattr(cell.client, action)(job.job_id, job.token, *errors)
    if how == "many":
        many = getattr(cell.client, f"{action}_many")
        return many([job.job_id], [job.token], *([each] for each in errors))[0].outcome
    settled, _ = cell.client.settle_and_claim(
        [],
        "worker",
        job_ids=[job.job_id],
        tokens=[job.token],
        actions=[action],
        errors=list(errors) or None,
    )
    return settled[0].outcome


@operation("ack", "claim ack", how="one")
@operation("ack_many", "ack_many", in_lab=True, how="many")
@operation("ack and claim", "settle_and_claim", in_lab=True, how="combined")
def ack(cell, how, job=None):
    assert settle(cell, job or cell.claim(), "ack", how) == "acked"
    record(cell, "done")


@operation("pop", "pop", in_lab=True)
def pop(cell):
    cell.make_ready()
    assert [job.payload for job in cell.client.pop(cell.q)] == ["x"]
    record(cell, "done")


@operation("purge history", "purge_history", job={"keep_done": HOUR}, in_lab=True)
def purge_history(cell):
    ack(cell, "one")
    assert cell.client.purge_history(cell.q) >= 1
    cell.expected.discarded = True


@operation("discard done", "ack_and_keep discard_done", in_lab=True)
def discard_done(cell):
    job = cell.claim()
    assert cell.client.ack_and_keep(job.job_id, job.token, keep_done=HOUR) == "acked"
    assert cell.client.discard_done(job.job_id) == "discarded"
    cell.expected.discarded = True
    record(cell, "done")


@operation("retry", "retry", how="one")
@operation("retry_many", "retry_many", in_lab=True, how="many")
@operation("retry and claim", "settle_and_claim", in_lab=True, how="combined")
def retry(cell, how, job=None):
    assert settle(cell, job or cell.claim(), "retry", how, "failure") == "retried"
    cell.expected.failed_at.append(cell.now)
    cell.expected.run_at, cell.expected.backed_off = cell.now + BACKOFF, True


@operation("release", "release", in_lab=True, how="one")
@operation("release_many", "release_many", in_lab=True, how="many")
@operation("unclaim", "settle_and_claim", in_lab=True, how="combined", action="unclaim")
def release(cell, how, action="release"):
    assert settle(cell, cell.claim(), action, how) == "released"
    cell.expected.attempt -= 1
    cell.expected.run_at = None


@operation("wait and signal", "save_step wait_for signal", in_lab=True)
def wait_and_signal(cell):
    job = cell.claim()
    assert cell.client.save_step(job.job_id, job.token, "first", 1).outcome == "saved"
    assert cell.client.wait_for(job.job_id, job.token, "go").outcome == "waiting"
    cell.advance(SECOND)
    assert cell.client.signal(job.job_id, "go") == "delivered"
    cell.expected.attempt -= 1
    cell.expected.run_at, cell.expected.waited = cell.now, True


@operation("wait for any signal", "wait_for_any restart_attempts", in_lab=True)
def wait_for_any(cell):
    job = cell.claim()
    assert cell.client.restart_attempts(job.job_id, job.token) == "restarted"
    assert cell.client.wait_for_any(job.job_id, job.token, "any", ["a", "b"]).outcome == "waiting"
    cell.advance(SECOND)
    assert cell.client.signal(job.job_id, "b") == "delivered"
    cell.expected.attempt, cell.expected.cleared = 0, True
    cell.expected.run_at, cell.expected.waited = cell.now, True


@operation("fail a step", "fail_step begin_step reopen_step release", in_lab=True)
def fail_step(cell):
    job = cell.claim()
    assert cell.client.fail_step(job.job_id, job.token, "failing", 1).outcome == "failed"
    assert cell.client.begin_step(job.job_id, job.token) == "begun"
    assert cell.client.release(job.job_id, job.token) == "released"
    assert cell.client.reopen_step(job.job_id, "failing") == "reopened"
    cell.expected.failed_at.append(cell.now)
    cell.expected.attempt -= 1
    cell.expected.run_at = None


@operation("own retry", "save_retry_state release", in_lab=True)
def own_retry(cell):
    job = cell.claim()
    assert cell.client.save_retry_state(job.job_id, job.token, 1, error="failure") == "saved"
    assert cell.client.release(job.job_id, job.token) == "released"
    cell.expected.failed_at.append(cell.now)
    cell.expected.attempt -= 1
    cell.expected.run_at, cell.expected.released_after_failure = None, True


@operation("early signal", "signal_by_external_id", job={"external_id": "e"}, in_lab=True)
def early_signal(cell):
    before = cell.job()
    sent = cell.client.signal_by_external_id(cell.q, "e", "go")
    assert (sent.job_id, sent.outcome) == (before.job_id, "stored")
    assert cell.job() == before


def let_lease_expire(cell):
    job = cell.claim()
    cell.advance(job.lease_until - cell.now + 5 * SECOND)
    assert cell.client.ack(job.job_id, job.token) == "lost"
    cell.expected.failed_at.append(job.lease_until)
    cell.expected.lease_expired = True
    cell.expected.run_at = cell.feature.due_after_expiry(cell.now)


@operation("lease expiry", "sweep", sweep=lambda cell: cell.client.sweep())
@operation("sweep_queue", "sweep_queue", in_lab=True, sweep=lambda c: c.client.sweep_queue(c.q))
def lease_expiry(cell, sweep):
    let_lease_expire(cell)
    sweep(cell)


@operation("suspend and resume", "suspend resume", in_lab=True)
def suspend_and_resume(cell):
    job_id = cell.job().job_id
    if not cell.options.get("suspended"):
        assert cell.client.suspend(job_id) == "suspended"
        assert cell.state() == "suspended"
        assert cell.client.resume(job_id) == "resumed"
        cell.expected.run_at = cell.expected.run_at if cell.expected.run_at > cell.now else None


@operation("add child", "enqueue")
@operation("add child and retry", "enqueue", in_lab=True, retried=True)
def add_child(cell, retried=False):
    """Give the job a child, and let the child finish."""
    if retried:
        retry(cell, "one")
    cell.client.enqueue(cell.letters, "child", parent_id=cell.job().job_id)
    cell.expected.had_child = True
    cell.expected.parked_on_child = cell.job().waits_for is not None
    assert cell.run_round(cell.letters) == ["child"]
    if cell.expected.run_at <= cell.now:
        cell.expected.run_at = None


@operation("pause_group", "pause_group resume_group", in_lab=True, limits=False)
@operation("set_group_limits", "set_group_limits alter_group_limits", in_lab=True, limits=True)
def hold_group(cell, limits):
    """Hold the group of the job while a claim meets it, and restore the group's settings."""
    client, key = cell.client, cell.job().group_key or "g"
    own = next(iter(client.group_settings(cell.q)), None)
    paused = not client.pause_group(cell.q, key)
    if cell.job().group_key:
        assert cell.run_round() == []
    if limits:
        assert client.set_group_limits(cell.q, key, rate_limit=7)
        assert client.alter_group_limits(cell.q, key, rate_limit=8)
        names = ("group_limit", "rate_limit", "rate_interval")
        assert client.set_group_limits(cell.q, key, **{n: getattr(own, n, None) for n in names})
    if not paused:
        assert client.resume_group(cell.q, key)


@operation("claim_group and ack", "claim_group", in_lab=True, action="ack")
@operation("claim_group and retry", "claim_group", in_lab=True, action="retry")
def claim_group(cell, action):
    """Claim a batch that starts with the job, settle the job, and release the others."""
    cell.make_ready()
    job, *others = cell.client.claim_group(cell.q, "worker")
    assert (job.payload, job.attempt) == ("x", cell.expected.attempt)
    assert job.lease_until == cell.now + cell.feature.lease
    assert "".join(each.payload for each in others) == cell.feature.rest_of_batch
    cell.advance(SECOND)
    {"ack": ack, "retry": retry}[action](cell, "one", job)
    for each in others:
        assert cell.client.release(each.job_id, each.token) == "released"


@operation("reprioritize", "reprioritize", in_lab=True, priority=9)
@operation("reprioritize retried", "reprioritize", in_lab=True, priority=-9, retried=True)
def reprioritize(cell, priority, retried=False):
    if retried:
        retry(cell, "one")
    assert cell.client.reprioritize(cell.job().job_id, priority) == "reprioritized"
    assert cell.job().priority == priority
    cell.options["priority"] = priority
    if cell.expected.run_at <= cell.now:
        cell.expected.run_at = None


@operation("reschedule", "reschedule", in_lab=True)
@operation("reschedule retried", "reschedule", in_lab=True, retried=True)
def reschedule(cell, retried=False):
    if retried:
        retry(cell, "one")
    due = cell.now + SECOND
    assert cell.client.reschedule(cell.job().job_id, due) == "rescheduled"
    cell.expected.run_at, cell.expected.rescheduled = due, True


@operation("release_dedup_key", "release_dedup_key", job={"dedup_key": "k"}, in_lab=True)
def release_dedup_key(cell):
    held = cell.settings.get("policy") != "singleton"  # That policy uses the key as a group key.
    before = cell.job()
    assert cell.client.release_dedup_key(cell.q, "k") == held
    assert not cell.client.release_dedup_key(cell.q, "k")
    assert cell.job() == before
    cell.expected.key_released = True


@operation("cancel_tree", "cancel_tree", in_lab=True, running=False)
@operation("cancel_tree running", "cancel_tree", in_lab=True, running=True)
def cancel_tree(cell, running):
    job = cell.claim() if running else cell.job()
    children = cell.rows("select from pgq_sql.jobs where parent_id = %s", job.job_id)
    assert cell.client.cancel_tree(job.job_id) == 1 + len(children) + bool(job.parent_id)
    assert cell.client.ack(job.job_id, job.token) == "gone"
    cell.expected.whole_tree = True
    record(cell, "cancelled")


@operation("cancel retried", "cancel", job={"keep_done": HOUR}, in_lab=True)
def cancel_retried(cell):
    retry(cell, "one")
    cell.expected.retry_due = cell.expected.run_at
    cancel(cell, running=False)


@operation("cancel", "cancel", running=False)
@operation("cancel running", "cancel", in_lab=True, running=True)
def cancel(cell, running):
    job = cell.claim() if running else cell.job()
    assert cell.client.cancel(job.job_id, cascade=True) == "cancelled"
    assert cell.client.ack(job.job_id, job.token) == "gone"
    record(cell, "cancelled")


@operation("restore", "restore_job", job={"keep_done": HOUR}, running=False)
@operation("restore running", "restore_job", job={"keep_done": HOUR}, in_lab=True, running=True)
def restore(cell, running):
    cancel(cell, running)
    outcome = cell.client.restore_job(cell.job().job_id)
    assert outcome == cell.feature.restore_outcome(cell)
    if cell.feature.waits or cell.expected.run_at is None or cell.expected.run_at <= cell.now:
        cell.expected.run_at = cell.now
    record(cell, "restored")


@operation("dead-letter", "dead_letter", how="one")
@operation("dead_letter_many", "dead_letter_many", in_lab=True, how="many")
@operation("dead-letter waiting", "dead_letter_job", in_lab=True, how=None)
def dead_letter(cell, how):
    if how:
        assert settle(cell, cell.claim(), "dead_letter", how, "failure") == "dead"
    else:
        assert cell.client.dead_letter_job(cell.job().job_id, "failure") == "dead"
    cell.expected.failed_at.append(cell.now)
    record(cell, "dead")


@operation("redrive", "redrive redrive_queue", how="one")
@operation("redrive waiting", "redrive", in_lab=True, how=None)
@operation("redrive by filter", "change_jobs", in_lab=True, how="one", by_filter=True)
@operation("redrive imported", "redrive", in_lab=True, how="one", copy=True)
def redrive(cell, how, by_filter=False, copy=False):
    dead_letter(cell, how)
    if copy:
        export_and_import(cell)
    if cell.letter():
        assert len(cell.client.redrive_queue(cell.letters)) == 1
    elif by_filter:
        assert cell.client.change_jobs("redrive", {"queue": cell.q})
    else:
        cell.client.redrive([cell.job().job_id])
    cell.expected.run_at = None
    record(cell, "redriven")


@operation("replace", "enqueue", job={"dedup_key": "k"})
def replace(cell):
    options = {k: v for k, v in cell.options.items() if k != "external_id"}
    options["dedup_mode"] = "debounce" if options.get("dedup_mode") == "debounce" else "replace"
    if cell.feature.replace_outcome is None:
        with pytest.raises(InvalidArgument):
            cell.client.enqueue(cell.q, "x", **options)
        return
    enqueued = cell.client.enqueue(cell.q, "x", **options)
    assert enqueued.outcome == cell.feature.replace_outcome
    if enqueued.outcome == "inserted":
        cell.client.cancel(enqueued.job_id)
        return
    if cell.feature.due(cell.now) > cell.now:
        cell.expected.run_at = cell.feature.due(cell.now)
    if cell.feature.waits or cell.expected.failed_at:
        # The job is due at once. It keeps its position if it was due, or holds a sequence's slot.
        due = min(cell.expected.run_at or cell.now, cell.now)
        holds_slot = "group_key" in options and cell.settings.get("group_limit", 1) == 1
        cell.expected.run_at = cell.expected.enqueued_at if holds_slot else due
    if options["dedup_mode"] == "replace":
        cell.expected.enqueued_at = cell.now
    if "depends_on" in options:
        cell.expected.run_at = cell.now
    record(cell, "replaced")
    cell.expected.attempt = options.get("attempt", 0)


@operation("purge", "purge_queue")
def purge(cell):
    assert cell.client.purge_queue(cell.q) >= 1
    record(cell, "removed")


@operation("drop", "drop_queue", running=False)
@operation("drop running", "drop_queue", in_lab=True, running=True)
def drop(cell, running):
    if running:
        cell.claim()
    assert cell.client.drop_queue(cell.q, force=True) >= 1
    cell.create_queues()
    record(cell, "removed")


def after_copy(cell):
    cell.shard, cell.expected.copied = 1, True
    assert cell.rows("select from pgq_sql.queues where queue = %s", cell.q)


@operation("export and import", "import_jobs")
@operation("import running", "import_jobs", in_lab=True, running=True)
def export_and_import(cell, running=False):
    if running:
        cell.claim()
        cell.expected.attempt -= 1
        cell.expected.run_at = None
    cell.shards.clients[1].import_jobs(cell.client.export_jobs(cell.queues))
    cell.end_jobs()
    cell.drop_queues(0)
    after_copy(cell)


@operation("import after purge", "import_jobs", in_lab=True)
def import_after_purge(cell):
    lines = list(cell.client.export_jobs(cell.queues))
    for queue in (cell.side, cell.q):
        cell.client.purge_queue(queue)
    cell.client.import_jobs(lines)
    cell.expected.copied = True
    if cell.expected.run_at is None or cell.expected.run_at <= cell.now:
        cell.expected.run_at = None


@operation("move", "import_jobs", expired=True)
@operation("move waiting", "import_jobs", in_lab=True, expired=False)
def move(cell, expired):
    if expired:
        let_lease_expire(cell)
    router.move(cell.shards.router, cell.queues, 1)
    after_copy(cell)
