"""Helpers for the tests of the `pgq` command."""

import json

from typer.testing import CliRunner

from pgq_sql.cli import app
from support.install_methods import pgq

UNREACHABLE = "host=/nowhere"


def pgq_json(dsn, *arguments):
    """Run a command with --json and return the decoded output."""
    return json.loads(pgq(dsn, *arguments, "--json").out)


def invoke(dsn, *arguments):
    """Run a command in the test's own process, where monkeypatching applies."""
    return CliRunner().invoke(app, arguments, env={"PGQ_DSN": dsn})


def assert_usage_error(command):
    """Assert that the command is rejected before it connects, so that it cannot change anything."""
    result = invoke(UNREACHABLE, *command.split())
    assert result.exit_code == 2, result.output
