"""The checks of `make lab ARGS=signals` report an injected fault, and nothing without one."""

import random

import pytest

from harness.load import signal_ledger
from harness.load.signal_handlers import run_in_thread
from pgq_sql import Client
from pgq_sql.testing import drain
from support.schema.injection import inject, redefine, trigger

DROP_EFFECT = "delete from ledger.step where step = 5;"
DROP_RECORD = "delete from job_step where name = new.name;"
CHANGE_VALUE = """new.value := '"other"';"""

FAULTS = {
    "none": ([], []),
    "a step is recorded without its writes": (
        [trigger("after insert on job_step", DROP_EFFECT, when="new.name = 'step 5'")],
        ["step effects lost"],
    ),
    "a step's writes commit without its record": (
        [trigger("after insert on job_step", DROP_RECORD, when="new.name = 'step 3'")],
        ["step effects repeated"],
    ),
    "a step's result changes": (
        [trigger("before insert on job_step", CHANGE_VALUE, when="new.name = 'step 3'")],
        ["step results changed by a replay"],
    ),
    "a signal's value changes": (
        [trigger("before insert on job_step", CHANGE_VALUE, when="new.is_signal")],
        ["signals lost or wrong"],
    ),
    "a signal does not wake its job": (
        [redefine("_wake_job", "return;")],
        ["signals lost or wrong", "jobs left waiting"],
    ),
}
"""The changes that make up each fault, and the violations that it causes."""


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.fresh
def test_an_injected_fault_is_detected(conn, database, fault):
    changes, expected = FAULTS[fault]
    signal_ledger.prepare(conn, lease=600)
    inject(conn, *changes)
    signal_ledger.enqueue(conn, ["during the wait"])
    rng = random.Random(0)

    with Client(database) as client:
        drain(client, {"q": run_in_thread})
        while signal_ledger.send_signal(conn, rng):
            pass
        drain(client, {"q": run_in_thread})

    assert [label for label, rows in signal_ledger.violations(conn).items() if rows] == expected
