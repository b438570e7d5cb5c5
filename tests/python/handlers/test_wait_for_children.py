"""A handler gets its children's results once, whether they end early or late."""

import asyncio
from functools import partial

import psycopg
import pytest

from pgq_sql import BatchConsumer, Client, DeadLetter, testing
from pgq_sql.tasks import Tasks, current_job
from support.postgres.servers import wait_until
from support.worker.handlers import (
    HOUR,
    SECOND,
    WAIT_TIMEOUT,
    connect,
    every_runner,
    in_runners,
    note,
    notes,
    outcomes,
    own_transaction,
    resolved,
    transaction,
    until_noted,
    wait_for_note,
    without_children,
)


@pytest.fixture(autouse=True)
def parts(client):
    client.create_queue("parts", keep_done=HOUR)


def add(job, payloads):
    with Client() as client:
        return [one.job_id for one in client.enqueue_many("parts", payloads, parent_id=job.job_id)]


def finish_parts(count=100):
    with Client() as client:
        for child in client.claim("parts", "test", count):
            client.ack(child.job_id, child.token, result=child.payload * 10)


async def stages(job):
    note(job.job_id, "run")
    found = []
    for number, payloads in enumerate(job.payload):
        await resolved(job.step(f"add {number}", partial(add, job, payloads)))
        found.append([child.result for child in await resolved(job.wait_for_children())])
    return found


@without_children
def test_without_children_the_wait_returns_at_once(mode, client):
    job_id = client.enqueue("q", [[]]).job_id
    assert outcomes(mode.run(client, stages)) == {"acked": 1}
    assert client.wait(job_id, 0) == [[]]


@every_runner
def test_each_stage_gets_the_children_that_it_has_waited_for(mode, client, conn):
    job_id = client.enqueue("q", [[1, 2], [3]]).job_id
    for expected in ("released", "released", "acked"):
        assert outcomes(mode.run(client, stages)) == {expected: 1}
        finish_parts()
    assert (client.wait(job_id, 0), notes(conn, job_id)) == ([[10, 20], [10, 20, 30]], ["run"] * 3)


@in_runners("threads")
def test_the_job_waits_for_its_last_child(mode, client):
    job_id = client.enqueue("q", [[1, 2]]).job_id
    mode.run(client, stages)
    finish_parts(1)
    assert outcomes(mode.run(client, stages)) == {}
    assert [one.outcome for one in client.child_results(job_id)] == ["acked", None]


async def skips_a_wait(job):
    with connect() as conn:
        is_redriven = notes(conn, job.job_id)
    if not is_redriven:
        await resolved(job.wait_for_children("optional"))
        note(job.job_id, "died")
        raise DeadLetter("down")
    await resolved(job.step("add", partial(add, job, [1])))
    return [child.result for child in await resolved(job.wait_for_children())]


@in_runners("threads", "loop")
def test_a_replay_can_skip_a_named_wait(mode, client):
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, skips_a_wait)) == {"dead": 1}
    client.redrive([job_id])
    assert outcomes(mode.run(client, skips_a_wait)) == {"released": 1}
    finish_parts()
    mode.run(client, skips_a_wait)
    assert client.wait(job_id, 0) == [10]


async def early_children(job):
    assert job.children is None
    await resolved(job.step("add", partial(add, job, [1])))
    finish_parts()
    return [child.result for child in await resolved(job.wait_for_children())]


@without_children
def test_children_that_have_ended_cause_no_further_run(mode, client):
    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, early_children)) == {"acked": 1}
    assert client.wait(job_id, 0) == [10]


async def beside_others(job):
    await job.step("add", partial(add, job, [1]))
    mail = job.step("mail", partial(note, job.job_id, "mail"))
    calls = [job.wait_for_children(), job.wait_for("go"), mail]
    if job.payload == "task group":
        async with asyncio.TaskGroup() as group:
            calls = [group.create_task(one) for one in calls]
    children, signal, _ = await asyncio.gather(*calls)
    return [children[0].result, signal]


@in_runners("loop")
@pytest.mark.parametrize("how", ["gather", "task group"])
@pytest.mark.parametrize("order", [1, -1], ids=["children first", "signal first"])
def test_the_wait_runs_beside_a_step_and_another_wait(mode, client, conn, how, order):
    job_id = client.enqueue("q", how).job_id
    for event in [finish_parts, partial(client.signal, job_id, "go", "yes")][::order]:
        mode.run(client, beside_others)
        event()
    assert outcomes(mode.run(client, beside_others)) == {"acked": 1}
    assert (client.wait(job_id, 0), notes(conn, job_id)) == ([10, "yes"], ["mail"])


@in_runners("threads")
def test_children_from_a_step_with_conn(mode, client):
    def handle(job):
        with connect() as own, own.transaction():
            enqueue = partial(client.enqueue, "parts", 1, parent_id=job.job_id, conn=own)
            job.step("add", lambda: enqueue().job_id, conn=own)
        return [child.result for child in job.wait_for_children()]

    job_id = client.enqueue("q").job_id
    assert outcomes(mode.run(client, handle)) == {"released": 1}
    finish_parts()
    assert (outcomes(mode.run(client, handle)), client.wait(job_id, 0)) == ({"acked": 1}, [10])


@pytest.mark.parametrize("form", ["wait", "attribute"])
def test_a_drain_in_a_transaction_runs_the_children(client, database, form):
    found = []

    def enqueue(job, conn):
        client.enqueue_many("parts", [1, 2], parent_id=job.job_id, conn=conn)

    def handle(job):
        job.transactional_step("add", partial(enqueue, job))
        if form == "wait":
            found.append([child.result for child in job.wait_for_children()])
        elif job.children is not None:
            found.append([child.result for child in job.child_results()])

    with psycopg.connect(database) as own, own.transaction(force_rollback=True):
        client.enqueue("q", conn=own)
        handlers = {"q": handle, "parts": lambda job: job.payload * 10}
        assert len(testing.drain(client, handlers, conn=own, reraise=True).runs) == 4
    assert found == [[10, 20]]


# The form with job.children


async def two_parts(job):
    if job.children is not None:
        return [child.result for child in await resolved(job.child_results())]
    await resolved(job.step("add", partial(add, job, [1, 2])))
    finish_parts()
    if job.payload == "transaction":
        async with transaction(job):
            pass
    elif job.payload == "ack":
        async with own_transaction(job) as conn:
            await resolved(job.ack(conn=conn))
    return None


@every_runner
def test_the_second_part_runs_although_the_children_end_before_the_ack(mode, client):
    jobs = [client.enqueue("q", how).job_id for how in ("return", "transaction", "ack")]
    assert outcomes(mode.run(client, two_parts)) == {"acked": 6}
    assert [client.wait(job_id, 0) for job_id in jobs] == [[10, 20]] * 3


@in_runners("threads")
def test_an_ack_with_conn_counts_while_children_are_unfinished(mode, client):
    def handle(job):
        with connect() as own, own.transaction():
            client.enqueue("parts", 1, parent_id=job.job_id, conn=own)
            job.ack(conn=own)

    client.enqueue("q")
    assert outcomes(mode.run(client, handle)) == {"acked": 1}


async def continues_after_its_ack(job):
    if job.payload == "parent":
        add(job, [1])
        async with own_transaction(job) as conn:
            await resolved(job.ack(conn=conn))
    note(job.job_id, "waits")
    await until_noted(job, "go")
    note(job.job_id, f"lost: {job.lost.is_set()}")


@in_runners("threads", "loop")
def test_a_renewal_after_an_ack_with_conn_does_not_lose_the_parent(mode, client, conn):
    parent, other = (client.enqueue("q", role).job_id for role in ("parent", "other"))
    options = {"concurrency": 2, "renew_interval": SECOND / 5}
    with mode.running(client, continues_after_its_ack, **options) as worker:
        for job_id in (parent, other):
            wait_for_note(conn, job_id, "waits")
        # The other job shows when the worker has renewed its leases after the parent's commit.
        lease_ends = set()

        def has_renewed():
            lease_ends.add(client.get_job(other).lease_until)
            return len(lease_ends) > 3

        wait_until(has_renewed, WAIT_TIMEOUT)
        for job_id in (parent, other):
            note(job_id, "go")
    assert outcomes(worker.report) == {"acked": 2}
    assert "lost: False" in notes(conn, parent)


async def runs_once(job):
    note(job.job_id, "run")
    (child_id,) = await resolved(job.step("add", partial(add, job, [1])))
    finish_parts()
    if job.payload == "child_results":
        await resolved(job.child_results())
    elif job.payload in ("get_result", "get_job"):
        with Client() as client:
            getattr(client, job.payload)(child_id)
    else:
        with Client() as client:
            client.wait(child_id, 0)


@without_children
def test_a_handler_that_has_seen_its_children_end_runs_once(mode, client, conn):
    kinds = ("child_results", "get_result", "get_job", "wait")
    jobs = {how: client.enqueue("q", how).job_id for how in kinds}
    mode.run(client, runs_once)
    runs = {how: notes(conn, job_id).count("run") for how, job_id in jobs.items()}
    assert runs == dict.fromkeys(kinds, 1)


LOOKUPS = {
    "child_counts": lambda client, parent: client.child_counts([parent]),
    "find_jobs": lambda client, parent: client.find_jobs({"parent_id": parent, "state": "done"}),
    "list_jobs": lambda client, _: client.list_jobs(queue="parts", state="done"),
    "external id": lambda client, parent: client.get_job_by_external_id("parts", str(parent)),
}


async def looks_up_its_child(job):
    if job.children is not None:
        return "second run"
    lookup, when = job.payload
    with Client() as client:
        client.enqueue("parts", 1, parent_id=job.job_id, external_id=str(job.job_id))
        if when != "before its end":
            finish_parts()
        LOOKUPS[lookup](client, job.job_id)
    finish_parts()
    return "first run"


@in_runners("threads", "loop", "processes", "drain")
def test_a_lookup_does_not_prevent_the_second_part(mode, client):
    cases = [[lookup, "after its end"] for lookup in LOOKUPS] + [["child_counts", "before its end"]]
    jobs = client.enqueue_many("q", cases)
    mode.run(client, looks_up_its_child)
    assert {client.wait(job.job_id, 0) for job in jobs} == {"second run"}


@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_batch_handler_gets_its_second_part_for_ended_children(client, in_transaction):
    def handle(batch):
        if batch[0].children is None:
            add(batch[0], [1])
            finish_parts()
        if in_transaction:
            with batch.transaction():
                pass

    client.enqueue("q")
    assert outcomes(testing.drain(client, {"q": BatchConsumer(handle)})) == {"acked": 2}


@pytest.mark.parametrize("sees_another_job", [False, True])
def test_a_handler_that_polls_child_counts_in_every_run_ends(client, sees_another_job):
    other = client.enqueue("parts", 1).job_id
    runs = []

    def handle(job):
        runs.append(job.job_id)
        if len(runs) < 5:
            add(job, [1])
            finish_parts()
            assert client.child_counts([job.job_id])[0].unfinished == 0
            if sees_another_job:
                client.wait(other, 0)

    client.enqueue("q")
    assert outcomes(testing.drain(client, {"q": handle})) == {"acked": 2}


def test_a_handler_that_reads_its_number_of_children_gets_every_stage(client):
    def handle(job):
        if (job.children or 0) < 3:
            add(job, [1])
            finish_parts()

    client.enqueue("q")
    assert outcomes(testing.drain(client, {"q": handle})) == {"acked": 4}


def test_a_task_that_waits_for_the_result_of_its_child_runs_once(client):
    tasks, runs = Tasks(client), []

    @tasks.task(queue="parts", name="square")
    def square(n: int) -> int:
        return n * n

    @tasks.task(queue="q", name="parent")
    def parent() -> int:
        runs.append(current_job().children)
        return square.using(parent_id=current_job().job_id).enqueue(3).result(timeout=30)

    job = parent.enqueue()
    tasks.worker(concurrency=2).run(until_idle=True)
    assert (job.result(timeout=0), runs) == (9, [None])
