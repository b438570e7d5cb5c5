"""What a worker does with the jobs of another release, as "Change a task" in tasks.md states it.

All cases share two projects: one enqueues the jobs, and the other has the changed tasks.
"""

from datetime import timedelta
from itertools import pairwise
from typing import NamedTuple

import pytest

from support.commands.cli import pgq
from support.integrations.django_project import Project
from support.integrations.task_versions import (
    KINDS,
    SETTINGS,
    Version,
    call_of,
    queue_of,
    with_steps,
    write_task,
)

# An outcome is one of these, or the task's result. A dict has the outcome for each kind of task.
DEAD, RETRYING, POSTPONED, UNCLAIMED = "dead", "retrying", "postponed", "unclaimed"


def typed(outcome, *, others):
    return {"typed": outcome, "django": others, "celery": others}


def enum(members, passed):
    return Version("a: Size", f"Size.{passed}", classes=f"Size = StrEnum('Size', {members!r})")


def model(fields, passed, head="class M(BaseModel)", returns="repr(m)"):
    return Version("m: M", f"M({passed})", returns, classes=f"{head}: {fields}")


FORBID = "class M(BaseModel, extra='forbid')"
DATACLASS = "@dataclass\nclass M"
ONLY_A = Version("a", "a=1")

# Each row has the old version, the new version, the outcome of an old job in a new worker, and
# that of a new job in an old worker. Read backwards, a row is a removal or a narrower type.
CHANGES = {
    "add a required argument": (ONLY_A, Version("a, b", "a=1, b=2"), POSTPONED, POSTPONED),
    "add an optional argument": (ONLY_A, Version("a, b=0", "a=1, b=2"), "a=1 b=0", POSTPONED),
    "rename a required argument": (ONLY_A, Version("b", "b=1"), POSTPONED, POSTPONED),
    "rename an optional argument": (
        Version("a=0", "a=1"), Version("b=0", "b=1"), POSTPONED, POSTPONED,
    ),
    "rename a positional argument": (
        Version("a", "1"), Version("b", "1"),
        typed(POSTPONED, others="b=1"), typed(POSTPONED, others="a=1"),
    ),
    "reorder positional arguments": (
        Version("a, b", "1, 2"), Version("b, a", "2, 1"),
        typed("a=1 b=2", others="a=2 b=1"), typed("a=1 b=2", others="a=2 b=1"),
    ),
    "change a default": (Version("a=1"), Version("a=2"), "a=2", "a=1"),
    "widen a type": (
        Version("a: int", "1"), Version("a: int | None", "None"),
        "a=1", typed(POSTPONED, others="a=None"),
    ),
    "replace a type": (
        Version("a: int", "1", "repr(a)"), Version("a: str", "'1'", "repr(a)"),
        typed(POSTPONED, others="1"), typed("1", others="'1'"),
    ),
    "add an enum value": (
        enum("s", "s"), enum("s xl", "xl"), "a=s", typed(POSTPONED, others="a=xl"),
    ),
    "add an optional field": (
        model("a: int", "a=1"), model("a: int; b: int = 0", "a=1, b=2"), "M(a=1, b=0)", POSTPONED,
    ),
    "add a required field": (
        model("a: int", "a=1"), model("a: int; b: int", "a=1, b=2"), POSTPONED, POSTPONED,
    ),
    "add a field to a dataclass": (
        model("a: int", "a=1", DATACLASS), model("a: int; b: int = 0", "a=1, b=2", DATACLASS),
        "M(a=1, b=0)", POSTPONED,
    ),
    "add a field to a dataclass, without setting it": (
        model("a: int", "a=1", DATACLASS), model("a: int; b: int = 0", "a=1", DATACLASS),
        "M(a=1, b=0)", "M(a=1)",
    ),
    "add a field with extra='forbid'": (
        model("a: int", "a=1", FORBID), model("a: int; b: int = 0", "a=1, b=2", FORBID),
        "M(a=1, b=0)", POSTPONED,
    ),
    "add extra='forbid'": (
        model("a: int = 1", ""), model("a: int = 1", "", FORBID), "M(a=1)", "M(a=1)",
    ),
    "rename an optional field": (
        model("a: int = 0", "a=1"), model("b: int = 0", "b=1"), POSTPONED, POSTPONED,
    ),
    "change a field's default": (
        model("a: int = 1", ""), model("a: int = 2", ""), "M(a=1)", "M(a=2)",
    ),
    "add a task": (Version(), Version(paths=("mail.post", "mail.send")), "ran", POSTPONED),
    "rename the function": (Version(), Version(paths=("mail.post",)), POSTPONED, POSTPONED),
    "move the function": (
        Version(), Version(paths=("news.send",)),
        typed("ran", others=POSTPONED), typed("ran", others=POSTPONED),
    ),
    "change the queue": (Version(queue="slow"), Version(queue="fast"), UNCLAIMED, UNCLAIMED),
    "add a step": (with_steps(b=1), with_steps(a=1, b=1), "called ['a']", "called []"),
    "rename a step": (with_steps(a=1), with_steps(b=1), "called ['b']", "called ['a']"),
    "reorder steps": (with_steps(a=1, b=1), with_steps(b=1, a=1), "called []", "called []"),
    "change a step's type": (with_steps(a=1), with_steps(a="one"), DEAD, DEAD),
}  # fmt: skip

# Each release has the result that its job must have in the previous and in the next release.
# Read backwards, an order is that of a removal.
SAFE_ORDERS = {
    "add an argument": [
        (Version("a", "1", "a"), 1),
        (Version("a, b=0", "1", "a + b"), 1),
        (Version("a, b=0", "1, b=2", "a + b"), 3),
        (Version("a, b", "1, b=2", "a + b"), 3),
    ],
    "rename an argument": [
        (Version("a", "a=1", "a"), 1),
        (Version("a=None, b=None", "a=1", "b or a"), 1),
        (Version("a=None, b=None", "b=1", "b or a"), 1),
        (Version("b", "b=1", "b"), 1),
    ],
    "rename a field": [
        (model("a: int", "a=1", returns="m.a"), 1),
        (model("a: int | None = None; b: int | None = None", "a=1", returns="m.b or m.a"), 1),
        (model("a: int | None = None; b: int | None = None", "b=1", returns="m.b or m.a"), 1),
        (model("b: int", "b=1", returns="m.b"), 1),
    ],
    "reorder arguments": [
        (Version("a, b", "1, 2"), "a=1 b=2"),
        (Version("a, b", "a=1, b=2"), "a=1 b=2"),
        (Version("b, a", "a=1, b=2"), "a=1 b=2"),
    ],
    "change a default": [
        (Version("a=1"), "a=1"),
        (Version("a=1", "a=2"), "a=2"),
        (Version("a=2", "a=2"), "a=2"),
    ],
    "widen a type": [
        (Version("a: int", "1"), "a=1"),
        (Version("a: int | None", "1"), "a=1"),
        (Version("a: int | None", "None"), "a=None"),
    ],
    "add an enum value": [
        (enum("s", "s"), "a=s"),
        (enum("s xl", "s"), "a=s"),
        (enum("s xl", "xl"), "a=xl"),
    ],
    **{
        f"add a field to {head!r}": [
            (model("a: int", "a=1", head, "m.a"), 1),
            (model("a: int; b: int = 0", "a=1", head, "m.a + m.b"), 1),
            (model("a: int; b: int = 0", "a=1, b=2", head, "m.a + m.b"), 3),
            (model("a: int; b: int", "a=1, b=2", head, "m.a + m.b"), 3),
        ]
        for head in ("class M(BaseModel)", FORBID)
    },
    "replace a task": [
        (Version(paths=("mail.send",)), "ran"),
        (Version(paths=("mail.send", "news.post")), "ran"),
        (Version(paths=("news.post", "mail.send")), "ran"),
        (Version(paths=("news.post",)), "ran"),
    ],
    "keep the name": [
        (Version(), "ran"),
        (Version(paths=("news.post",), named_as="mail.send"), "ran"),
    ],
}


class Case(NamedTuple):
    label: str
    kind: str
    producer: Version
    worker: Version
    expected: object


def cases_of(label, old, new, forwards, backwards):
    kinds = KINDS
    if new.parameters == "m: M":
        kinds = ["typed"]  # the others accept no models
    elif new.named_as:
        kinds = ["typed", "celery"]  # Django's decorator has no name=
    for kind in kinds:
        for direction, producer, worker, outcome in (
            ("forwards", old, new, forwards),
            ("backwards", new, old, backwards),
        ):
            expected = outcome[kind] if isinstance(outcome, dict) else outcome
            yield Case(f"{label}, {kind}, {direction}", kind, producer, worker, expected)


def all_cases():
    for label, row in CHANGES.items():
        yield from cases_of(label, *row)
    for label, releases in SAFE_ORDERS.items():
        for number, ((old, forwards), (new, backwards)) in enumerate(pairwise(releases), 1):
            yield from cases_of(f"{label}, release {number}", old, new, forwards, backwards)


def outcome_of(job, kind):
    if job.state == "done":
        return job.result["result"] if kind == "celery" else job.result
    if job.state == "dead":
        return DEAD
    if job.attempt:
        return RETRYING
    return POSTPONED if job.run_at > job.enqueued_at else UNCLAIMED


def work(project, *flags):
    project.manage("pgq", "worker", "--until-idle", *flags)


@pytest.mark.lab
def test_changes_safe_orders_and_recovery(tmp_path, database, client):
    cases = dict(enumerate(all_cases(), 1))  # by the ids that their jobs will have
    original, changed = (Project(tmp_path / name, database) for name in ("original", "changed"))
    original.write("settings.py", SETTINGS)
    changed.write("settings.py", SETTINGS)
    queues = set()
    for job_id, case in cases.items():
        for project, version in (original, case.producer), (changed, case.worker):
            write_task(project, version, case.kind, job_id)
            queues.add(queue_of(version, job_id))
    for queue in queues:
        client.create_queue(queue, retry_delay=timedelta(hours=1), keep_done=timedelta(days=1))

    def outcomes():
        return {one.label: outcome_of(client.get_job(key), one.kind) for key, one in cases.items()}

    original.script("".join(call_of(one.producer, one.kind, key) for key, one in cases.items()))
    work(original, "--queue=steps")
    for job_id, case in cases.items():
        if case.producer.queue == "steps":
            client.signal(job_id, "deployment")  # ends the sleep

    work(changed, "--processes=1")
    expected = {case.label: case.expected for case in cases.values()}
    assert outcomes() == expected

    # With --queue, a worker also serves the queue that a task has in another release.
    work(changed, *(f"--queue={queue}" for queue in queues - {"default", "steps"}))
    assert outcomes() == expected | {key: "ran" for key in expected if expected[key] == UNCLAIMED}

    # The release that enqueued the remaining jobs can still run them.
    for queue in "default", "steps":
        pgq(database, "redrive", "--queue", queue, "--yes")
    pgq(database, "promote", "--queue", "default")
    work(original)
    assert [one.label for key, one in cases.items() if client.get_job(key).state != "done"] == []
