"""Logging, structlog and the manual's Sentry recipe work alike in threads and child processes."""

import json
import os
import re
import subprocess
import sys

import pytest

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

    for name in ("file", "queue", "memory", "main"):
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


@pytest.fixture(scope="module", params=["INFO", "WARNING", "INFO factory"])
def masked_logs(request, server, template, tmp_path_factory):
    """The lines of each destination, after `masking_app` has run in a child process."""
    folder = tmp_path_factory.mktemp("masks")
    with server.database(template) as name:
        finished = subprocess.run(
            [sys.executable, "-m", "support.apps.masking_app", *request.param.split()],
            cwd=folder,
            env=os.environ | {"PGQ_DSN": server.dsn(name), "PYTHONPATH": str(ROOT / "tests")},
            capture_output=True,
            text=True,
            check=False,
        )
    assert finished.returncode == 0, finished.stderr
    (folder / "stderr").write_text(finished.stderr)
    (folder / "arguments").write_text(request.param)
    return {path.name: path.read_text().splitlines() for path in folder.iterdir()}


def test_only_the_formatter_that_fails_is_reported(masked_logs):
    assert masked_logs["stderr"].count("--- Logging error ---") == 1
    assert masked_logs["stderr"][0] == "--- Logging error ---"
    assert "ValueError: Formatting field not found in record: 'missing'" in masked_logs["stderr"]


def test_no_destination_has_a_secret_that_the_parent_registered(masked_logs):
    assert [name for name, lines in masked_logs.items() if "hunter2" in str(lines).lower()] == []


@pytest.mark.parametrize(
    ("destination", "lines"),
    [
        ("handler filter", ["r1 key=***", "r1 plain"]),
        ("logger filter", ["r1 key=***", "r1 plain"]),
        ("added to the logger", ["r1 key=***", "r1 plain"]),
        ("added to the handler", ["None key=***", "None plain"]),
        ("emits in the child", ["key=***", "plain"]),
        ("formatter", ["r1 key=***", "r1 plain"]),
        ("prefix", ["r1 [r1] key=***", "r1 [r1] plain"]),
        ("masks msg", ["r1 key=***", "r1 plain"]),
        ("masks msg on the logger", ["r1 key=***", "r1 plain"]),
        ("masks msg in the parent", ["None key=***", "None plain"]),
        ("masks msg if present", ["r1 key=***", "r1 plain"]),
        ("masks a pattern on the logger", ["r1 key=***", "r1 plain"]),
        ("masks a pattern in the parent", ["None key=***", "None plain"]),
        ("keeps args on the logger", ["r1 key=***", "r1 plain"]),
        ("then one line", ['r1 "key"\\n***', "r1 ***\\n***"]),
        ("then upper case", ['r1 "KEY"', "***"]),
        ("then shortened", ['r1 "key"', "**"]),
        ("masks args", ["r1 key=***", "r1 plain"]),
        ("json with a context", [json.dumps(["r1", one, None]) for one in ("key=***", "plain")]),
        ("upper case", ["R1 KEY=***", "R1 PLAIN"]),
        ("copies the message", ["r1 pass=***", "r1 plain"]),
        ("logger filter and prefix", ["r1 [r1] key=***", "r1 [r1] plain"]),
        ("child registers", ["r1 key=***"]),
        ("nested", ["r1 {'keys': ['***']}"]),
        ("thread and filter", ["r1 *** *** home"]),
        ("upper thread and filter", ["R1 *** *** -"]),
        ("pin and filter", ["2001-01-01 r1 *** ***"]),
        ("secret in the context", ["r1 *** -"]),
        ("parent samples", ["None 2", "None 4", "None 6"]),
        ("parent drops repeats", ["None 1"]),
        ("rejects secrets", ["r1 plain"]),
        ("requires a context", ["r1 key=***", "r1 plain"]),
        ("word of a secret", ["door r1 key=***"]),
        ("late secret", ["r1 plain home", "r1 *** *** home"]),
        ("late filter, rechecked", ["r1 plain home", "r1 *** *** home"]),
        ("late rejection", ["r1 plain"]),
        ("escapes", ["r1 a &amp; b"]),
        ("both register", ["r1 *** ***"]),
        ("extra", ["r1 ***"]),
        ("json", [json.dumps(["r1", "café\n\tcafé", None])]),
        ("unusual secrets", ["r1 key=***", "r1 open door with ***"]),
        ("samples", ["r1 2", "r1 4", "r1 6"]),
        ("signal", ["r1 first", "r1 from the signal handler"]),
    ],
)
def test_a_record_keeps_the_childs_context_and_is_changed_once(masked_logs, destination, lines):
    assert masked_logs[destination] == lines


def test_a_record_factory_masks_before_the_filters_run(masked_logs):
    has_factory = masked_logs["arguments"] == ["INFO factory"]
    assert masked_logs["record factory"] == ["r1 key=***"] * has_factory
    assert masked_logs["factory and tail"] == ["r1 y=***"] * has_factory


def test_a_mask_that_the_child_did_not_expect_keeps_those_of_its_formatter(masked_logs):
    """The parent formats such a line, without the thread's address. A factory makes a child ask."""
    address = "home" if masked_logs["arguments"] == ["INFO factory"] else "-"
    for name in "late filter", "late secret of a context filter":
        assert masked_logs[name] == ["r1 plain home", f"r1 *** *** {address}"]
    assert masked_logs["late filter, upper"][1] == "R1 *** *** -"
    assert masked_logs["late filter, pin"][1].endswith("-01-01 r1 *** ***")


def test_a_secret_is_masked_in_the_traceback(masked_logs):
    assert masked_logs["traceback"][-1] == "ValueError: key=***"
    request, _, error = json.loads(*masked_logs["json traceback"])
    assert (request, error.splitlines()[-1]) == ("r1", "ValueError: key=***")
