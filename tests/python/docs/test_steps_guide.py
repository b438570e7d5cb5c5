"""Runs the Python code of the guides to steps and signals, and the example program."""

import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock, call

import pytest

from pgq_sql.testing import drain
from support.install.releases import tree, versions
from support.pages import code
from support.worker.workers import PROGRAM_TIMEOUT


@pytest.fixture
def app(database, monkeypatch):
    """The guide's names. `services` records the calls of the external services."""
    monkeypatch.setenv("PGQ_DSN", database)
    services = Mock()
    names = {name: getattr(services, name) for name in ("payments", "warehouse", "mail")}
    for method in ("warehouse.ship", "warehouse.report", "mail.remind", "payments.refund"):
        services.configure_mock(**{f"{method}.return_value": None})
    services.payments.charge.return_value = "ch_1"
    for page in ("steps", "signals"):
        exec(code(f"docs/howto/{page}.md", "python"), names)
    with names["client"]:
        names["tasks"].create_queues()
        yield SimpleNamespace(services=services, **names)


def test_a_retry_does_not_charge_again(app):
    app.warehouse.ship.side_effect = [OSError, None]
    app.sell.enqueue(7)

    assert drain(app.client, app.tasks, with_scheduled=True).acked == 1

    shipped = call.warehouse.ship(7, "ch_1")
    assert app.services.mock_calls == [call.payments.charge(7), shipped, shipped]


def test_an_approved_order_is_charged_and_shipped_once(app, conn):
    app.place_order(conn, 7)
    assert drain(app.client, app.tasks, with_scheduled=True).waits == {1: "approved"}
    assert app.approve(conn, 7, "ada")
    assert drain(app.client, app.tasks, with_scheduled=True).acked == 1

    shipped = call.warehouse.ship(7, "ch_1", {"by": "ada"})
    assert app.services.mock_calls == [call.payments.charge(7), shipped]
    assert not app.approve(conn, 8, "ada")


def test_a_retry_does_not_repeat_a_transactional_step(app, conn):
    conn.execute("create table stock as select 'pen' as item, 5 as n")
    app.warehouse.report.side_effect = [OSError, None]
    app.reserve.enqueue("pen")

    assert drain(app.client, app.tasks, with_scheduled=True).acked == 1

    assert app.warehouse.report.mock_calls == [call("pen", 4)] * 2
    assert conn.execute("select n from stock").fetchone() == (4,)


def test_reminders_end_with_an_approval_or_a_refund(app):
    approved = app.review.enqueue(1)
    app.review.enqueue(2)
    drain(app.client, app.tasks, time_out="day-0")
    app.client.signal(approved.job_id, "approved")

    assert drain(app.client, app.tasks, time_out=["day-1", "day-2"]).acked == 2

    assert [one.args[0] for one in app.mail.remind.mock_calls] == [1, 2, 2, 2]
    app.payments.refund.assert_called_once_with(2)


@pytest.mark.parametrize("written_for", versions("examples/steps"))
def test_example_program(database, monkeypatch, written_for):
    examples = tree(written_for) / "examples"
    monkeypatch.setenv("PGQ_DSN", database)
    command = [sys.executable, examples / "steps/fulfil.py"]

    done = subprocess.run(
        command, capture_output=True, text=True, timeout=PROGRAM_TIMEOUT, check=True
    )

    assert len(done.stdout.splitlines()) == 5
    assert f"fulfil.py\n{done.stdout}```" in (examples / "README.md").read_text()
