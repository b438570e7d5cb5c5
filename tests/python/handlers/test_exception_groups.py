"""An outcome keeps its meaning inside an exception group.

A job's payload describes what its handler raises: a name of `MEMBERS`, or a list for a group.
"""

import asyncio
from datetime import UTC, datetime
from typing import NamedTuple

import anyio
import pytest

from pgq_sql import AbandonLease, BatchConsumer, Consumer, DeadLetter, PauseGroup, Retry, Snooze
from support.commands.cli import pgq
from support.worker.handlers import HOUR, every_drain, every_runner, outcomes
from support.worker.modes import Mode

BACKOFF = 9
QUEUE_OPTIONS = {
    "max_attempts": 3,
    "retry_delay": BACKOFF * HOUR,
    "retry_max_delay": BACKOFF * HOUR,
    "retry_jitter": (1, 1),
}
MEMBERS = {
    "dead": lambda: DeadLetter("no such order"),
    "fatal": lambda: KeyError("listed in dead_letter_on"),
    "retry": lambda: Retry(reason="with the backoff"),
    "retry 1": lambda: Retry(HOUR, "soon"),
    "retry 2": lambda: Retry(2 * HOUR, "later"),
    "error": lambda: ValueError("boom"),
    "abandon": AbandonLease,
    "pause 3": lambda: PauseGroup(3 * HOUR),
    "pause 4": lambda: PauseGroup(until=datetime.now(UTC) + 4 * HOUR),
    "snooze 5": lambda: Snooze(5 * HOUR),
    "snooze 6": lambda: Snooze(6 * HOUR),
}


class Fate(NamedTuple):
    state: str
    attempt: int
    delay: int = 0
    """Hours until the job is due, or until its group resumes if `paused`."""
    paused: bool = False


FATES = {
    "dead": Fate("dead", 1),
    "fatal": Fate("dead", 1),
    "retry": Fate("scheduled", 1, BACKOFF),
    "retry 1": Fate("scheduled", 1, 1),
    "retry 2": Fate("scheduled", 1, 2),
    "error": Fate("scheduled", 1, BACKOFF),
    "abandon": Fate("running", 1),
    "pause 3": Fate("held", 0, 3, True),
    "pause 4": Fate("held", 0, 4, True),
    "snooze 5": Fate("scheduled", 0, 5),
    "snooze 6": Fate("scheduled", 0, 6),
}
OUTCOMES = [name for name in MEMBERS if name not in ("error", "fatal")]


def build(description):
    if isinstance(description, str):
        return MEMBERS[description]()
    return ExceptionGroup("several", [build(one) for one in description])


async def throw(description):
    raise build(description)


async def handle(job):
    match job.payload:
        case {"asyncio": description}:
            async with asyncio.TaskGroup() as group:
                group.create_task(asyncio.Event().wait())
                group.create_task(throw(description))
        case {"anyio": description}:
            async with anyio.create_task_group() as group:
                group.start_soon(anyio.sleep_forever)
                group.start_soon(throw, description)
        case description:
            await throw(description)


def return_exceptions(batch):
    return [job.payload and build(job.payload) for job in batch]


def enqueue(client, payload):
    """Give each job its own group, so that a pause affects no other job."""
    return client.enqueue("q", payload, group_key=str(len(client.list_jobs()))).job_id


def fate(client, job_id):
    def hours_until(time):
        return round((time - datetime.now(UTC)) / HOUR)

    job = client.get_job(job_id)
    for group in client.group_settings("q"):
        if group.group_key == job.group_key and group.paused:
            return Fate("held", job.attempt, hours_until(group.paused_until), True)
    return Fate(job.state, job.attempt, hours_until(job.run_at) if job.state == "scheduled" else 0)


def reasons(client, job_id):
    """Return the stored reason, and the first line and details of each stored error."""
    errors = client.get_job_errors(job_id)
    summaries = [(one.error.partition("\n")[0], one.details) for one in errors]
    return client.get_job(job_id).reason, summaries


@every_runner
def test_a_wrapped_outcome_is_like_a_bare_one(mode, client):
    jobs = {
        name: [
            enqueue(client, payload)
            for payload in (name, {"asyncio": name}, {"anyio": name}, {"asyncio": [[name]]})
        ]
        for name in ("dead", "fatal", "retry", "retry 1", "abandon", "pause 3", "snooze 5")
    }
    report = mode.run(client, Consumer(handle, dead_letter_on=(LookupError,)))
    for name, (bare, *wrapped) in jobs.items():
        assert [fate(client, job_id) for job_id in (bare, *wrapped)] == [FATES[name]] * 4, name
        assert [reasons(client, job_id) for job_id in wrapped] == [reasons(client, bare)] * 3, name
    assert outcomes(report) == {"dead": 8, "retried": 8, "lost": 4, "released": 8}


@every_runner
def test_a_group_that_is_returned_for_one_job_of_a_batch(mode, client):
    jobs = {name: (enqueue(client, name), enqueue(client, [name])) for name in MEMBERS}
    done = enqueue(client, None)
    mode.run(client, BatchConsumer(return_exceptions, dead_letter_on=(LookupError,)))
    assert client.get_job(done).state == "done"
    for name, (bare, wrapped) in jobs.items():
        assert [fate(client, bare), fate(client, wrapped)] == [FATES[name]] * 2, name
        if name != "error":
            assert reasons(client, wrapped) == reasons(client, bare), name


MIXED = [
    # The first member decides.
    ["dead", "retry 1", "error", "abandon", "pause 3", "snooze 5"],
    ["fatal", "retry 1", "error"],
    ["retry 1", "error", "abandon", "pause 3", "snooze 5"],
    ["error", "abandon", "pause 3", "snooze 5"],
    ["error", "snooze 5"],
    ["abandon", "pause 3", "snooze 5"],
    ["pause 3", "snooze 5"],
    ["retry 2", "retry 1"],
    ["pause 4", "pause 3"],
    ["snooze 6", "snooze 5"],
]


@every_runner
def test_the_rule_for_mixed_groups(mode, client):
    """Neither the order nor the depth of the members matters."""
    jobs = [
        (enqueue(client, payload), [first, *others])
        for first, *others in MIXED
        for payload in ([first, *others], [*reversed(others), [first]])
    ]
    mode.run(client, Consumer(handle, dead_letter_on=(LookupError,)))
    for job_id, names in jobs:
        assert fate(client, job_id) == FATES[names[0]], names
        if names[0].startswith(("dead", "fatal", "retry", "error")):
            (entry,) = client.get_job_errors(job_id)
            for member in map(build, names):
                assert type(member).__name__ in entry.error, names
                assert str(member) in entry.error, names


@every_runner
def test_dead_letter_on_matches_the_group_itself(mode, client):
    jobs = [enqueue(client, payload) for payload in (["error"], {"asyncio": "error"}, "error")]
    mode.run(client, Consumer(handle, dead_letter_on=(ExceptionGroup,)))
    assert [fate(client, job_id) for job_id in jobs] == [FATES["dead"]] * 2 + [FATES["error"]]


IN_TASK_GROUP = "ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception): "


@every_runner
def test_the_first_line_names_the_causes(mode, client, caplog):
    several = "ExceptionGroup: several (2 sub-exceptions): "
    both = "KeyError: 'listed in dead_letter_on'; ValueError: boom"
    cases = [
        ({"asyncio": "error"}, IN_TASK_GROUP + "ValueError: boom"),
        ({"anyio": [["error"], "error"]}, IN_TASK_GROUP + "ValueError: boom"),
        ({"asyncio": "fatal"}, IN_TASK_GROUP + "KeyError: 'listed in dead_letter_on'"),
        (["error", ["fatal"]], several + both),
        (["fatal", "error"], several + both),
    ]
    jobs = {client.enqueue("q", one, max_attempts=1).job_id: line for one, line in cases}
    mode.run(client, handle)
    for job_id, line in jobs.items():
        assert reasons(client, job_id)[1] == [(line, {"exception": "builtins.ExceptionGroup"})]
        assert any(message.endswith(f"dead-lettered: {line}") for message in caplog.messages)
    assert sorted(group.count for group in client.count_dead_by_error()) == [1, 2, 2]


def test_the_tables_of_the_command_line_show_the_cause(client, database):
    client.enqueue("q", {"asyncio": "fatal"}, max_attempts=1)
    Mode("drain", False).run(client, handle)
    for options in ((), ("--by-error",)):
        assert "KeyError: 'listed in dead_letter_on'" in pgq(database, "dead", *options).out


def test_a_replayed_failure_of_a_step_names_its_cause(client):
    calls = []

    def fail():
        calls.append(None)
        raise build([["error"]])

    def handler(job):
        try:
            job.step("fail", fail)
        except ExceptionGroup:
            job.step("compensate", list)
            if job.attempt == 1:
                raise OSError from None
            raise

    job_id = client.enqueue("q", max_attempts=2, retry_delay=0 * HOUR).job_id
    Mode("drain", False).run(client, handler)
    assert len(calls) == 1
    first = client.get_job(job_id).last_error.partition("\n")[0]
    assert first == "ExceptionGroup: several (1 sub-exception): ValueError: boom"


async def task(job, name):
    async with asyncio.TaskGroup() as group:
        group.create_task(throw(name))


@pytest.mark.parametrize("mode", [Mode("threads", True), Mode("loop", True)], ids=str)
def test_a_typed_task(mode, client):
    jobs = {name: mode.enqueue(client, task, name, group_key=name) for name in OUTCOMES}
    mode.run(client)
    assert {name: fate(client, job_id) for name, job_id in jobs.items()} == {
        name: FATES[name] for name in OUTCOMES
    }


@every_drain
def test_a_drain_does_not_reraise_a_group_of_outcomes(mode, client):
    for payload in ({"asyncio": "snooze 5"}, [["retry 1"], "abandon"], OUTCOMES):
        enqueue(client, payload)
    report = mode.run(client, handle, reraise=True)
    assert [run.outcome for run in report.runs] == ["released", "retried", "dead"]


@every_drain
def test_a_drain_reraises_a_group_with_another_exception(mode, client):
    job_id = enqueue(client, ["dead", ["error"]])
    with pytest.raises(ExceptionGroup) as caught:
        mode.run(client, handle, reraise=True)
    assert caught.group_contains(ValueError, match="boom")
    assert fate(client, job_id) == FATES["dead"]
