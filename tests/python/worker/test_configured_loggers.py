"""A worker respects the application's loggers, but enables its own."""

import logging
import os
import re

import pytest

from pgq_sql import Worker
from support.commands.forked import run_module

APP = """
import logging.config

logging.config.dictConfig({{"version": 1, "disable_existing_loggers": {disables}}})

def send(job):
    raise OSError("the mail server is down")

HANDLERS = {{"q": send}}
"""


@pytest.mark.parametrize(
    ("disables", "flags"), [(False, []), (True, []), (True, ["--processes", "2"])]
)
def test_the_command(client, database, tmp_path, disables, flags):
    client.enqueue("q", max_attempts=1)
    (tmp_path / "app.py").write_text(APP.format(disables=disables))
    arguments = ["worker", "app:HANDLERS", "--until-idle", *flags]

    env = os.environ | {"PGQ_DSN": database}
    _, _, err = run_module("pgq_sql", arguments, text="", cwd=tmp_path, env=env)

    assert err.count("dead-lettered") == 1


@pytest.mark.parametrize("flags", [[], ["--processes", "1"]])
def test_a_logger_with_its_own_handler_prints_each_record_once(client, database, tmp_path, flags):
    client.enqueue("q", max_attempts=1)
    own_handler = 'logging.getLogger("pgq_sql").addHandler(logging.StreamHandler())'
    (tmp_path / "app.py").write_text(APP.format(disables=False) + own_handler)
    arguments = ["worker", "app:HANDLERS", "--until-idle", *flags]

    env = os.environ | {"PGQ_DSN": database}
    _, _, err = run_module("pgq_sql", arguments, text="", cwd=tmp_path, env=env)

    assert err.count("dead-lettered") == 1


def test_a_worker_in_an_application_logs_failures(client, monkeypatch, caplog):
    monkeypatch.setattr(logging.getLogger("pgq_sql.worker"), "disabled", True)
    client.enqueue("q", max_attempts=1)
    Worker(client, {"q": int}).run(until_idle=True)
    assert "dead-lettered" in caplog.text


MASKING_APP = """
import logging

def mask(text):
    return text.replace("hunter2", "***")

class MaskingHandler(logging.StreamHandler):
    def emit(self, record):
        print(mask(self.format(record)), file=self.stream)

class MaskingLogger(logging.Logger):
    def filter(self, record):
        record.msg, record.args = mask(record.getMessage()), None
        return super().filter(record)

{setup}

HANDLERS = dict(q=lambda job: logging.getLogger("shop").warning("the password is %s", job.payload))
"""
MASKS = {
    "emit": 'logging.getLogger("shop").addHandler(MaskingHandler())',
    "logger class": "logging.setLoggerClass(MaskingLogger)",
}


@pytest.mark.parametrize("flags", [[], ["--processes", "1"]], ids=["threads", "processes"])
@pytest.mark.parametrize("mask", MASKS)
def test_a_record_that_a_subclass_masks_is_printed_only_masked(
    client, database, tmp_path, mask, flags
):
    client.enqueue("q", "hunter2")
    (tmp_path / "app.py").write_text(MASKING_APP.format(setup=MASKS[mask]))
    arguments = ["worker", "app:HANDLERS", "--until-idle", *flags]

    env = os.environ | {"PGQ_DSN": database}
    _, _, err = run_module("pgq_sql", arguments, text="", cwd=tmp_path, env=env)

    assert re.findall("the password is (.*)", err) == ["***"]
