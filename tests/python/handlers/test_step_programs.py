"""In any handler, a step whose function returns runs once, and a replay takes the same branch."""

from contextlib import nullcontext

import pytest

from support.postgres.servers import wait_until
from support.worker.handlers import notes
from support.worker.modes import MODES
from support.worker.step_programs import (
    calls_of,
    deaths_of,
    generate,
    model,
    run_program,
    signals_of,
)

QUEUE_OPTIONS = {"max_attempts": 30}


def unblock(client, job_id, signals, deaths):
    """Finish the job's children, and signal or redrive it. Return whether it is done."""
    for child in client.claim("children", "test", 100):
        client.ack(child.job_id, child.token)
    job = client.get_job(job_id)
    if signals and job.state == "scheduled":
        client.signal(job_id, signals[0], signals.pop(0))
    if job.state == "dead":
        deaths.append(job.last_error)
        assert len(deaths) < 20, deaths
        client.redrive([job_id])
    return job.state == "done"


def check(mode, client, conn, seeds):
    client.create_queue("children")
    programs = {seed: generate(seed, may_exit=mode.in_child) for seed in seeds}
    jobs = {seed: mode.enqueue(client, run_program, programs[seed]) for seed in seeds}
    signals = {seed: signals_of(programs[seed]) for seed in seeds}
    deaths = {seed: [] for seed in seeds}

    def have_ended():
        if mode.is_drain:
            mode.run(client)
        return all([unblock(client, jobs[n], signals[n], deaths[n]) for n in seeds])  # noqa: C419

    options = {} if mode.in_child else {"concurrency": 3}
    with nullcontext() if mode.is_drain else mode.running(client, **options):
        wait_until(have_ended, 60 + 10 * len(seeds))
    for seed, program in programs.items():
        noted, calls = notes(conn, jobs[seed]), calls_of(program)
        found = [one for one in noted if one.startswith("effect ")]
        effects = sorted(one.removeprefix("effect ") for one in found)
        assert (effects, client.wait(jobs[seed], 0)) == model(program), (seed, program)
        assert {name: noted.count(f"call {name}") for name in calls} == calls, (seed, program)
        assert len(deaths[seed]) == deaths_of(program), (seed, program, deaths[seed])


def test_effects_and_results_are_those_of_the_model(mode, client, conn):
    first = 3 * MODES.index(mode)
    check(mode, client, conn, range(first, first + 3))


@pytest.mark.lab
def test_many_programs(mode, client, conn):
    check(mode, client, conn, range(100, 250))
