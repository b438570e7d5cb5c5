"""Runs `pgq` in the test's own process, which is fast and lets monkeypatching apply.

`install_methods.pgq` starts a process. Use it for `pgq worker`, which changes logging, signal
handlers and sys.path, and for variables that Python reads at startup.
"""

import json
import sys
from unittest.mock import patch

import pytest
import typer
from typer.testing import CliRunner

from pgq_sql.cli import _app
from support.install.install_methods import Done

UNREACHABLE = "host=/nowhere"

# Typer would rebuild this on every call, which takes longer than most commands.
COMMAND = typer.main.get_command(_app.app)


def pgq(dsn, *arguments, text=None, env=None, fails=False):
    """Run the entry point with `text` as stdin. `fails` is the expected outcome, or None."""
    with (
        patch.object(_app, "app", lambda *_, **options: COMMAND(arguments, "pgq", **options)),
        CliRunner().isolation(text, {"PGQ_DSN": dsn, **(env or {})}) as (out, err, _),
    ):
        with pytest.raises(SystemExit) as exited:
            _app.main()
        sys.stderr.flush()
        result = Done(exited.value.code or 0, out.getvalue().decode(), err.getvalue().decode())
    assert fails in (None, result.code != 0), (arguments, result)
    return result


def pgq_json(dsn, *arguments):
    """Run a command with --json and return the decoded output."""
    return json.loads(pgq(dsn, *arguments, "--json").out)


def assert_usage_error(command):
    """Assert that the command is rejected before it connects, so that it cannot change anything."""
    result = pgq(UNREACHABLE, *command.split(), fails=True)
    assert result.code == 2, result.err
