"""Handlers for the signals scenario: five transactional steps, with a wait after the third.

Each step records its input, which is the result of the step or wait before it, and a random output.
A replay that returns another value than the committed one therefore breaks the chain.
"""

from datetime import timedelta
from functools import partial
from typing import Any

from harness.load.attempts import recorded
from pgq_sql import AsyncRunningJob, Client, RunningJob, SignalTimeout
from pgq_sql.tasks import Tasks, current_job

STEPS = range(1, 6)
STEP_AFTER_WAIT = 4
SIGNAL = "approval"

INSERT_EFFECT = """
    insert into ledger.step (job_id, step, input) values (%s, %s, %s) returning output
"""


def timeout_of(job: RunningJob | AsyncRunningJob) -> timedelta | None:
    seconds = job.payload["timeout"]
    return None if seconds is None else timedelta(seconds=seconds)


def run_in_thread(job: RunningJob) -> None:
    def effect(step: int, value: str | None, conn: Any) -> str:
        return str(conn.execute(INSERT_EFFECT, [job.job_id, step, value]).fetchone()[0])

    value = None
    for step in STEPS:
        if step == STEP_AFTER_WAIT:
            try:
                received = job.wait_for(SIGNAL, timeout_of(job))
            except SignalTimeout:
                received = job.wait_for("reminder", signal=SIGNAL)
            value = f"{value} {received}"
        value = job.transactional_step(f"step {step}", partial(effect, step, value))


async def run_in_task(job: AsyncRunningJob) -> None:
    async def effect(step: int, value: str | None, conn: Any) -> str:
        cursor = await conn.execute(INSERT_EFFECT, [job.job_id, step, value])
        return str((await cursor.fetchone())[0])

    value = None
    for step in STEPS:
        if step == STEP_AFTER_WAIT:
            try:
                received = await job.wait_for(SIGNAL, timeout_of(job))
            except SignalTimeout:
                received = await job.wait_for("reminder", signal=SIGNAL)
            value = f"{value} {received}"
        value = await job.transactional_step(f"step {step}", partial(effect, step, value))


THREADS = {"q": recorded(run_in_thread)}
TASKS = {"q": recorded(run_in_task)}
CHILDREN = Tasks(Client(), application="signals", middleware=[recorded])


@CHILDREN.task(queue="q", timeout=timedelta(minutes=5))
def run_in_child(timeout: float | None) -> None:
    run_in_thread(current_job())
