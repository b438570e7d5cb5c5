"""The pytest plugin that applies differences.toml, and records what happens to each test.

It runs in a copy of this package, because the release has its own package named `lab`.
"""

import json
from pathlib import Path

import pytest

from . import differences

LISTED = differences.read()
EVENTS = Path(__file__).with_name("events.jsonl")


def record(event, *names):
    # Each line is one write, because the processes of pytest-xdist append to the same file.
    with EVENTS.open("ab", buffering=0) as file:
        file.write(json.dumps([event, names]).encode() + b"\n")


def pytest_ignore_collect(collection_path, config):
    name = collection_path.relative_to(config.rootpath).as_posix()
    if name in LISTED.omitted:
        record("collected", name)
        return True
    return None


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items):
    record("collected", *(item.nodeid for item in items))
    items[:] = [item for item in items if not differences.entry_for(item.nodeid, LISTED.omitted)]
    yield
    record("selected", *(item.nodeid for item in items))
    for item in items:
        if name := differences.entry_for(item.nodeid, LISTED.expected):
            item.add_marker(pytest.mark.xfail(reason=LISTED.expected[name], strict=False))


def pytest_collectreport(report):
    if report.failed:
        record("errors", f"{report.nodeid} could not be collected")


@pytest.hookimpl(optionalhook=True)
def pytest_handlecrashitem(crashitem):
    record("errors", f"{crashitem} crashed pytest")


def pytest_runtest_logreport(report):
    listed = differences.entry_for(report.nodeid, LISTED.expected)
    if listed and report.skipped and hasattr(report, "wasxfail"):
        record("expected", report.nodeid)
    elif report.when == "call" or not report.passed:
        record(report.outcome, report.nodeid)
