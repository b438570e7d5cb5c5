"""A pytest plugin that counts SQL function calls and writes them to the file in PGQ_CALLED."""

from __future__ import annotations

import json
import os
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, LiteralString

from support.postgres import servers

if TYPE_CHECKING:
    from collections.abc import Iterator

CALLS: LiteralString = "select funcname::text, calls from pg_stat_user_functions"

called = Counter[str]()


class TrackingServer(servers.Server):
    """Collects a database's function statistics before dropping it."""

    @contextmanager
    def database(self, template: str | None = None, *, prefix: str = "pgq_test") -> Iterator[str]:
        with super().database(template, prefix=prefix) as name:
            with self.admin() as admin:
                for setting in ("track_functions = 'all'", "statement_timeout = '10s'"):
                    admin.execute(f"alter database {name} set {setting}".encode())
            yield name
            if "PGQ_CALLED" not in os.environ:
                return
            # A backend flushes its statistics when it exits.
            servers.wait_until(lambda: not self.sessions(name))
            with self.admin(name) as admin:
                called.update({str(f): int(str(n)) for f, n in admin.execute(CALLS)})


def pytest_configure() -> None:
    servers.Server = TrackingServer


def pytest_sessionfinish() -> None:
    if "PGQ_CALLED" in os.environ:
        Path(os.environ["PGQ_CALLED"]).write_text(json.dumps(called))
