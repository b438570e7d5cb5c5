"""In any handler, a step whose function returns runs once, and a replay takes the same branch."""

from contextlib import nullcontext

import pytest

from support.postgres.servers import wait_until
from support.worker.handlers import notes
from support.worker.modes import MODES
from support.worker.step_programs import generate, model, run_program, signals_of

QUEUE_OPTIONS = {"max_attempts": 30}
pytestmark = pytest.mark.full


def unblock(client, job_id, signals):
    """Finish the job's children, and send its next signal if it waits. Return whether it ended."""
    for child in client.claim("children", "test", 100):
        client.ack(child.job_id, child.token)
    job = client.get_job(job_id)
    if signals and job.state == "scheduled":
        client.signal(job_id, signals[0], signals.pop(0))
    return job.state in ("done", "dead")


def check(mode, client, conn, seeds):
    client.create_queue("children")
    programs = {seed: generate(seed) for seed in seeds}
    jobs = {seed: mode.enqueue(client, run_program, programs[seed]) for seed in seeds}
    signals = {seed: signals_of(programs[seed]) for seed in seeds}

    def have_ended():
        if mode.is_drain:
            mode.run(client)
        return all([unblock(client, jobs[seed], signals[seed]) for seed in seeds])  # noqa: C419

    options = {} if mode.in_child else {"concurrency": 3}
    with nullcontext() if mode.is_drain else mode.running(client, **options):
        wait_until(have_ended, 10 * len(seeds))
    for seed, program in programs.items():
        found = [one for one in notes(conn, jobs[seed]) if one.startswith("effect ")]
        effects = sorted(one.removeprefix("effect ") for one in found)
        assert (effects, client.wait(jobs[seed], 0)) == model(program), (seed, program)


@pytest.mark.sample(3)
def test_effects_and_results_are_those_of_the_model(mode, client, conn):
    first = 3 * MODES.index(mode)
    check(mode, client, conn, range(first, first + 3))


@pytest.mark.slow
def test_many_programs(mode, client, conn):
    check(mode, client, conn, range(100, 250))
