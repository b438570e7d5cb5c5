"""Logging, structlog and the manual's Sentry recipe work alike in threads and child processes."""

import json
import logging
import os
import re
import subprocess
import sys

import pytest

from pgq_sql.worker._process._logs import handle_forwarded
from support.servers import ROOT

REQUESTS = ("r1", "r2")


def sentry_recipe():
    section = (ROOT / "docs/howto/observe.md").read_text().partition("\n## Sentry\n")[2]
    return re.search(r"^```\w+\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[1]


@pytest.mark.parametrize("options", [{"concurrency": 1}, {"processes": 1}], ids=str)
def test_each_destination_gets_each_record_once(client, database, tmp_path, options):
    finished = subprocess.run(
        [sys.executable, "-m", "support.logging_app", json.dumps(options)],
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


def test_the_parent_applies_a_further_filter_of_the_same_class(caplog, monkeypatch):
    class Redact:
        def __init__(self, secret):
            self.secret = secret

        def filter(self, record):
            record.msg = record.msg.replace(self.secret, "***")
            return True

    monkeypatch.setattr(logging.getLogger("shop"), "filters", [Redact("a"), Redact("hunter2")])
    values = {"name": "shop", "msg": "a hunter2", "levelno": logging.ERROR}
    handle_forwarded(json.dumps([values, [Redact.__qualname__], {}, True]))
    assert caplog.messages == ["a ***"]
