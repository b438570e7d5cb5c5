"""Logging, structlog and the manual's Sentry recipe work alike in threads and child processes."""

import json
import os
import re
import subprocess
import sys

import pytest

from support.commands.forked import run_module
from support.postgres.servers import ROOT

REQUESTS = ("r1", "r2")


def sentry_recipe():
    section = (ROOT / "docs/howto/observe.md").read_text().partition("\n## Sentry\n")[2]
    return re.search(r"^```\w+\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[1]


@pytest.mark.parametrize("options", [{"concurrency": 1}, {"processes": 1}], ids=str)
def test_each_destination_gets_each_record_once(client, database, tmp_path, options):
    finished = subprocess.run(
        [sys.executable, "-m", "support.apps.logging_app", json.dumps(options)],
        cwd=tmp_path,
        env=os.environ
        | {
            "PGQ_DSN": database,
            "PYTHONPATH": str(ROOT / "tests"),
            "SENTRY_RECIPE": sentry_recipe(),
        },
        capture_output=True,
        text=True,
        check=False,
    )
    assert (finished.returncode, finished.stderr) == (0, "")

    def lines(name):
        return (tmp_path / name).read_text().splitlines()

    def documents(name):
        return list(map(json.loads, lines(name)))

    # A class of the application emits in the child, so the parent's list stays empty.
    for name in ("file", "queue", "main", *["memory"] * ("concurrency" in options)):
        assert sum(line.endswith("in charge") for line in lines(name)) == 2, name
        for job_id, request in enumerate(REQUESTS, 1):
            prefix = "" if name == "main" else f"{request} "
            dead = f"job {job_id} in queue q: dead-lettered: ValueError: declined {request}"
            for message in (f"charging {request}", dead):
                assert lines(name).count(prefix + message) == 1, name
    assert lines("audit") == ["r1 audited", "r2 audited"]
    assert "audited" not in lines("main")
    assert documents("tracker") == [
        [f"ValueError('declined {request}')", {"request_id": request}] for request in REQUESTS
    ]

    structured = [one for one in documents("json") if "request_id" in one]
    assert [one["request_id"] for one in structured] == ["r1"] * 3 + ["r2"] * 3
    assert structured[1] == {"event": "structured", "request_id": "r1"}
    assert "in charge" in structured[2]["exception"]

    for request, event in zip(REQUESTS, documents("sentry"), strict=True):
        (exception,) = event["exception"]["values"]
        assert [frame["function"] for frame in exception["stacktrace"]["frames"]] == ["charge"]
        assert event["tags"] == {"service": "shop", request: "yes"}
        crumbs = [one["message"] for one in event["breadcrumbs"]["values"]]
        assert [one for one in crumbs if one.startswith("charging")] == [f"charging {request}"]


@pytest.fixture
def run_masking_app(client, database, tmp_path):
    def run(code):
        env = os.environ | {"PGQ_DSN": database}
        result = run_module("support.apps.masking_app", [code], text=None, cwd=tmp_path, env=env)
        return subprocess.CompletedProcess(code, *result)

    return run


def test_masks_from_the_import_the_lifespan_and_the_task_hold(run_masking_app, tmp_path):
    finished = run_masking_app(
        "stream.setFormatter(logging.Formatter('new %(message)s'))\n"
        "logging.getLogger('file').addHandler(late := logging.FileHandler('late'))\n"
        "late.addFilter(mask_arguments)\n"
        "logging.getLogger('file').handlers.reverse()\n"
        "import sentry_sdk  # it adds a filter to a logger of its own"
    )
    assert (finished.returncode, finished.stderr) == (0, "new key=***\n" * 4)
    assert (tmp_path / "log").read_text() == (tmp_path / "late").read_text() == "key=***\n" * 4


def test_a_formatter_that_only_the_parent_has_applies_with_the_childs_masks(run_masking_app):
    finished = run_masking_app(
        "class Loud(logging.Formatter):\n"
        "    def format(self, record): return record.getMessage().upper()\n"
        "stream.setFormatter(Loud())"
    )
    assert (finished.returncode, finished.stderr) == (0, "KEY=***\n" * 4)


@pytest.mark.parametrize(
    ("code", "lacking"),
    [
        ("logging.getLogger('new').addFilter(mask)", "filter mask of the logger new"),
        ("file.addFilter(mask)", "filter mask of the RotatingFileHandler of the logger file"),
        ("stream.filters = [mask_pin]", "filter mask_pin of the StreamHandler"),
        ("logging.setLogRecordFactory(make_record)", "record factory make_record"),
    ],
)
def test_a_worker_does_not_start_if_a_child_lacks_a_mask(run_masking_app, tmp_path, code, lacking):
    finished = run_masking_app(code)
    assert finished.returncode == 1
    assert f"a child process cannot start: it lacks the {lacking}" in finished.stderr
    assert "Set up logging at import" in finished.stderr
    assert "key=" not in finished.stderr + (tmp_path / "log").read_text()
