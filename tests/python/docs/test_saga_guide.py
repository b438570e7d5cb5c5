"""The sagas of the guides ship or refund each order, despite crashes and redrives."""

from datetime import timedelta
from itertools import product
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from pgq_sql import AbandonLease, DeadLetter, RunningJob
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain
from support.pages import code, set_clock

POINTS = ("before", "after effect", "after save")
CRASHES = list(product(["charge", "ship", "refund"], POINTS, [0, 19, 20]))
"""The step and the point at which the task crashes, and how often shipping fails."""
CRASHES_IN_CI = {
    ("charge", "after effect", 19),
    ("charge", "after save", 20),
    ("charge", "before", 0),
    ("refund", "after save", 0),
    ("refund", "before", 20),
    ("ship", "after effect", 0),
    ("ship", "after save", 19),
}
COMPENSATING_PARENT = """
from pgq_sql import DeadLetter

@tasks.task
def fulfil(order_id: int) -> None:
    job = current_job()
    child = reserve.using(parent_id=job.job_id)
    job.transactional_step("reserve", lambda conn: child.using(conn=conn).enqueue(order_id).job_id)
    children = job.wait_for_children()
    if job.step("check", lambda: any(child.outcome != "acked" for child in children)):
        job.step("refund", lambda: payments.refund(order_id))
        raise DeadLetter("refunded")
    job.step("ship", lambda: warehouse.ship(order_id))
"""


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.mark.parametrize(
    ("step", "point", "outage"),
    [pytest.param(*one, marks=() if one in CRASHES_IN_CI else pytest.mark.lab) for one in CRASHES],
)
def test_an_order_is_never_both_refunded_and_shipped(
    client, conn, monkeypatch, step, point, outage
):
    effects, failures, crashes, run_step = [], [], [], RunningJob.step

    def crash_at(name, now):
        if (name, now) == (step, point) and not crashes:
            crashes.append(now)
            raise AbandonLease

    def crashing_step(job, name, fn, **options):
        crash_at(name, "before")
        try:
            return run_step(job, name, fn, **options)
        finally:
            crash_at(name, "after save")

    def effect(name):
        def call(*_):
            if name == "ship" and len(failures) < outage:
                failures.append(name)
                raise ConnectionError
            effects.append(name)
            crash_at(name, "after effect")

        return call

    monkeypatch.setattr(RunningJob, "step", crashing_step)
    client.create_queue("orders", retry_delay=timedelta(0))
    app = {
        "tasks": Tasks(client),
        "timedelta": timedelta,
        "current_job": current_job,
        "payments": SimpleNamespace(charge=effect("charge"), refund=effect("refund")),
        "warehouse": SimpleNamespace(ship=effect("ship")),
    }
    source = code("docs/howto/steps.md", "python")
    exec(
        source[source.index("from pgq_sql import StepFailed") :].split("        raise\n")[0]
        + "        raise\n",
        app,
    )
    job = app["sell_or_refund"].enqueue(7)
    for _ in range(3):
        drain(client, app["tasks"])
        conn.execute("update pgq_sql.job set lease_until = now() where lease_until is not null")
        client.sweep()
        client.promote(job.job_id)
        client.redrive(queue="orders")
    drain(client, app["tasks"])

    last = "refund" if outage == 20 else "ship"
    assert list(dict.fromkeys(effects)) == ["charge", last]
    assert len(effects) == 2 + (crashes == ["after effect"])
    assert job.status() == ("dead" if last == "refund" else "done")


@pytest.mark.parametrize("in_stock", [False, True])
def test_a_redriven_child_does_not_ship_a_refunded_order(client, in_stock):
    tasks, effects, reservations = Tasks(client), [], []

    @tasks.task(name="reserve")
    def reserve(order_id: int) -> None:
        reservations.append(order_id)
        if not in_stock and len(reservations) == 1:
            raise DeadLetter("no stock")

    app = {
        "tasks": tasks,
        "current_job": current_job,
        "reserve": reserve,
        "payments": SimpleNamespace(refund=lambda _: effects.append("refund")),
        "warehouse": SimpleNamespace(ship=lambda _: effects.append("ship")),
    }
    exec(COMPENSATING_PARENT, app)
    tasks.create_queues()
    job = app["fulfil"].enqueue(7)
    drain(client, tasks)
    client.redrive(queue="default")
    drain(client, tasks)

    expected = (["ship"], 1, "done") if in_stock else (["refund"], 2, "dead")
    assert (effects, len(reservations), job.status()) == expected


def test_an_outage_of_ten_minutes_causes_no_refund(client, conn):
    tasks = Tasks(client)
    services = Mock(**{"ship.return_value": None, "reserve.side_effect": ConnectionError})
    app = {"tasks": tasks, "current_job": current_job, "payments": services, "warehouse": services}
    app["reserve"] = tasks.task("reserve")(lambda order: services.reserve(order))
    exec(COMPENSATING_PARENT, app)
    tasks.create_queues()
    app["fulfil"].enqueue(7)
    for seconds in range(0, 601, 20):
        set_clock(conn, "clock_timestamp()", seconds)
        drain(client, tasks)

    services.reserve.side_effect = [None]
    drain(client, tasks, with_scheduled=True, reraise=True)

    assert (services.refund.call_count, services.ship.call_count) == (0, 1)
