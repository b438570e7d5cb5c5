"""`manage.py pgq`: runs a `pgq` command on the database that the settings name."""

from __future__ import annotations

import logging
import os
import time
from argparse import REMAINDER, ArgumentParser
from collections.abc import Sequence
from contextlib import redirect_stderr, redirect_stdout, suppress
from functools import partial
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management import BaseCommand, CommandError, call_command
from django.core.management.base import OutputWrapper
from django.db import OperationalError, connections

from ...._db._conninfo import Login
from ....cli._app import run, run_program
from ....cli._host import Host
from ....worker._internal import DRAIN_TIMEOUT, is_library, limit_exit
from ... import _settings
from ..._discovery import discover
from ..._pool_login import require_login_without_pool
from ..._temporary_connection import temporary_connection


class Command(BaseCommand):
    """Passes all arguments but Django's own to the command line of pgq_sql."""

    help = "Runs a pgq command, such as worker or stats, on the project's database."
    requires_system_checks = ()  # only a worker runs them
    _program = "manage.py"
    _arguments: list[str] | None = None
    """The arguments of `pgq` on the command line. `call_command` passes them to `handle`."""

    def add_arguments(self, parser: ArgumentParser) -> None:
        """Declare the arguments for `call_command`."""
        parser.add_argument("--skip-checks", action="store_true")
        parser.add_argument("args", nargs=REMAINDER)

    def print_help(self, prog_name: str, subcommand: str) -> None:
        """Print the help of `pgq`."""
        self.run_from_argv([prog_name, subcommand, "--help"])

    def run_from_argv(self, argv: list[str]) -> None:
        """Move Django's options, which may be anywhere, in front of the arguments of `pgq`."""
        self._program = os.path.basename(argv[0]).replace("__main__.py", "python -m django")
        own, rest = [], []
        arguments = iter(argv[2:])
        for argument in arguments:
            name, equals, _ = argument.partition("=")
            if argument == "--":
                rest += [argument, *arguments]
            elif name in ("--settings", "--pythonpath", "--verbosity", "-v"):
                own += [argument] if equals else [argument, next(arguments, "")]
            elif argument in ("--skip-checks", "--traceback", "--no-color", "--force-color"):
                own.append(argument)
            else:
                rest.append(argument)
        self._arguments = rest
        super().run_from_argv([*argv[:2], *own])

    def handle(self, *args: str, **options: Any) -> None:
        """Run the command. Under `call_command`, a failure raises CommandError."""
        if self._arguments and self._arguments[0] in ("worker", "outbox"):
            # The apps may have started threads. The command replaces this limit once it runs.
            limit_exit(time.monotonic() + DRAIN_TIMEOUT.total_seconds())
        try:
            host = self._host(options["skip_checks"])
            if self._arguments is not None:
                run_program(self._arguments, host)
            self._call(args, host)
        except ImproperlyConfigured as error:
            raise CommandError(error) from error

    def _call(self, args: Sequence[str], host: Host) -> None:
        handlers, level = logging.root.handlers[:], logging.root.level
        try:
            with redirect_stdout(_stream(self.stdout)), redirect_stderr(_stream(self.stderr)):
                run(args, host)
        except SystemExit as error:
            if not isinstance(status := error.code or 0, int):
                raise
            if status:
                notes = getattr(error, "__notes__", [f"pgq exited with status {status}"])
                raise CommandError(*notes, returncode=status) from None
        finally:
            # A worker's log handler would go on writing to the stream of this call.
            logging.root.handlers = handlers
            logging.root.setLevel(level)

    def _host(self, skip_checks: bool) -> Host:
        migrate = _settings.migrate_command(self._program)
        modules = [one.name for one in apps.get_app_configs() if not is_library(one.path)]
        return Host(
            name=f"{self._program} pgq",
            database=_database,
            time_zone=settings.TIME_ZONE or None,
            handlers="pgq_sql.django:tasks",
            modules=[*modules, *filter(None, [settings.SETTINGS_MODULE])],
            before_worker=partial(self._before_worker, skip_checks),
            after_migrate=_record_migrations,
            connection_hint="Check the setting DATABASES.",
            migrate_hint=f"Run: {migrate}",
            release_hint=f"Run: {migrate} pgq_sql RELEASE (zero removes the schema)",
            queue_hint=f'If a task or PGQ["QUEUES"] declares it, run: {migrate}',
            owns_process=self._arguments is not None,
        )

    def _before_worker(self, skip_checks: bool) -> None:
        discover()
        if not skip_checks:
            with suppress(OperationalError):  # the worker waits for an unreachable database
                self.check(databases=[_settings.alias()])
        # The project's imports may have connected. The worker does not use those connections,
        # and they would stay open for as long as it runs.
        for connection in connections.all(initialized_only=True):
            if connection.vendor == "postgresql" and not connection.in_atomic_block:
                connection.close()


def _database() -> tuple[str, str, Login]:
    dsn = _settings.conninfo()
    require_login_without_pool(connections[_settings.alias()], dsn)
    return dsn, _settings.current().schema, _settings.backend_login()


def _record_migrations() -> None:
    """Apply the app's migrations, which accept the installed schema, and create the queues."""
    with temporary_connection(_settings.alias()) as connection:
        call_command("migrate", "pgq_sql", database=connection.alias, verbosity=0)


def _stream(output: Any) -> Any:
    """Return the stream behind Django's wrappers, which would end every write with a newline."""
    while isinstance(output, OutputWrapper) and hasattr(output, "_out"):
        output = output._out
    return output
