"""The SQL reference matches the schema."""

from __future__ import annotations

from typing import TYPE_CHECKING

from build_reference import FIX, PAGE, render

if TYPE_CHECKING:
    from support.servers import Connection


def test_reference_is_fresh(conn: Connection) -> None:
    assert PAGE.read_text() == render(conn), f"the reference is stale; fix: {FIX}"
