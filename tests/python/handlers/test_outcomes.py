"""A return value or an exception has the same outcome in every mode."""

import pytest

from pgq_sql import AsyncRunningJob, DeadLetter, RunningJob
from support.worker.modes import MODES

pytestmark = pytest.mark.core


def double(job, value):
    return [job.attempt, 2 * value]


async def async_double(job, value):
    return double(job, value)


def reject(job, value):
    raise DeadLetter(value)


@pytest.mark.parametrize("mode", [one for one in MODES if one.is_drain], ids=str)
def test_results_and_failures(mode, client):
    """test_parity.py covers the workers."""
    done = [mode.enqueue(client, function, 21) for function in (double, async_double)]
    dead = mode.enqueue(client, reject, "no such order")
    report = mode.run(client)
    assert (report.acked, report.dead) == (2, 1)
    assert [client.wait(job_id, 0) for job_id in done] == [[1, 42]] * 2
    assert client.get_job_errors(dead)[0].error.partition("\n")[0] == "no such order"


def modify(job, value):
    assert type(job) in (RunningJob, AsyncRunningJob)
    job.payload = value


@pytest.mark.parametrize("mode", [one for one in MODES if not one.in_child], ids=str)
def test_a_job_is_immutable(mode, client):
    job_id = mode.enqueue(client, modify)
    assert mode.run(client).dead == 1
    assert client.get_job_errors(job_id)[0].error.startswith("dataclasses.FrozenInstanceError")
