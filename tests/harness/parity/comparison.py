"""Compares the results of the workers with each other, and with those that the scenarios expect."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from fnmatch import fnmatchcase

from harness.parity.runs import WORKER, cases, run
from harness.parity.setups import KINDS

EXPECTED_ASPECTS = ("jobs", "results", "progress", "errors", "steps", "rows", "notes", "log")

PERMITTED = {
    "stop": (
        ("howto/timeouts.md", "The worker cancels a coroutine, and stops a task in a"),
        ("howto/timeouts.md", "A thread, which is the default, runs on"),
        ("howto/workers.md", "Interrupts the task"),
        ("howto/processes.md", "A coroutine is cancelled instead"),
    ),
    # psycopg logs that it cannot roll back on the connection that a timeout has closed.
    "rollback": (("howto/processes.md", "psycopg cancels its running statement"),),
    "lifespan": (
        ("reference/python/tasks.md", "Each process that runs tasks enters it before the first"),
        (
            "reference/python/tasks.md",
            "A child that is killed or is still starting does not end it",
        ),
    ),
}
"""The aspects in which workers may differ, with the pages and sentences that say so."""


def run_all(server, template, setup, scenarios):
    """Run each kind of worker on its own copy of a database, and return the results by kind."""
    with ExitStack() as stack, ThreadPoolExecutor(len(KINDS)) as pool:
        futures = {}
        for kind in KINDS:
            dsn = server.dsn(stack.enter_context(server.database(template)), server.owner)
            futures[kind] = pool.submit(run, dsn, kind, setup, scenarios)
    return {kind: future.result() for kind, future in futures.items()}


def differences(results):
    """Describe each difference between the workers that the manual does not permit."""
    for case, aspect in sorted(set().union(*results.values())):
        values = {kind.name: found.get((case, aspect), []) for kind, found in results.items()}
        if aspect not in PERMITTED and any(one != values["threads"] for one in values.values()):
            yield f"{case}, {aspect}:" + "".join(f"\n  {k}: {v}" for k, v in values.items())


def unexpected(results, setup, scenarios):
    """Describe each result that is not the expected one, even if all workers agree on it."""
    for kind, found in results.items():
        for case, aspect, expected in _expected(kind, setup, scenarios):
            values = found.get((case, aspect), [])
            if len(values) != len(expected) or not all(
                _matches(value, one, setup) for value, one in zip(values, expected, strict=True)
            ):
                yield f"{case}, {aspect}: expected {list(expected)}, got {values} in {kind.name}"
        events = found.get((WORKER, "lifespan"), [])
        if setup.typed and not _is_valid_lifespan(kind, events, scenarios):
            yield f"{WORKER}, lifespan: got {events} in {kind.name}"


def _expected(kind, setup, scenarios):
    counts = Counter()
    for case, one, form in cases(setup, scenarios):
        expected = vars(one) | (one.in_tasks if setup.typed else {})
        yield from ((case, aspect, expected[aspect]) for aspect in EXPECTED_ASPECTS)
        is_coroutine = kind.is_async if form == "handler" else form == "async task"
        yield case, "stop", ["cancelled" if is_coroutine else "lost"] if one.hangs else []
        is_out_of_time = one.timed or "max_run_time" in one.options
        yield case, "location", [one.function.func.__name__] if is_out_of_time else []
        counts.update(one.counts.split())
    yield WORKER, "report", [{"claimed": counts.total(), **counts}]
    yield WORKER, "output", []


def _matches(value, expected, setup):
    if isinstance(value, str) and isinstance(expected, str):
        return fnmatchcase(value, expected.replace("{level}", setup.level))
    return value == expected


def _is_valid_lifespan(kind, events, scenarios):
    """Return whether each process has started it once, and ended it unless it was killed."""
    started, ended = ([pid for one, pid in events if one == name] for name in ("start", "end"))
    if kind.has_children and any(one.hangs or one.timed for one in scenarios):
        return len(set(started)) == len(started) > 0 and Counter(ended) <= Counter(started)
    return len(started) == 1 and ended == started
