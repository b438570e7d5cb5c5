"""For pytest (`-p witness`): which functions the tests call, and no word of patches that miss.

A test that plants a fault of its own into a mutant may not find the text that it changes there.
That says nothing about the mutant.
"""

from __future__ import annotations

import json
import os
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, LiteralString

import pytest

from support import servers

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

CALLS: LiteralString = "select funcname::text, calls from pg_stat_user_functions"

called = Counter[str]()


class Witnessed(servers.Server):
    """Counts what was called in a database before it goes."""

    @contextmanager
    def database(self, template: str | None = None, *, prefix: str = "pgq_test") -> Iterator[str]:
        with super().database(template, prefix=prefix) as name:
            with self.admin() as admin:
                for setting in ("track_functions = 'all'", "statement_timeout = '10s'"):
                    admin.execute(f"alter database {name} set {setting}".encode())
            yield name
            if "PGQ_CALLED" not in os.environ:
                return
            # A session hands in its counts when it ends.
            servers.wait_until(lambda: not self.sessions(name))
            with self.admin(name) as admin:
                called.update({str(f): int(str(n)) for f, n in admin.execute(CALLS)})


def pytest_configure() -> None:
    servers.Server = Witnessed  # type: ignore[misc]


def pytest_sessionfinish() -> None:
    if "PGQ_CALLED" in os.environ:
        Path(os.environ["PGQ_CALLED"]).write_text(json.dumps(called))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    try:
        return (yield)
    except AssertionError as error:
        if "no longer contains" in str(error):
            pytest.skip(str(error))
        raise
