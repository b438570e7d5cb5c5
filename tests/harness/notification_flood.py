"""Notifications that nobody sent for a reason, and how often a worker looks because of them."""

from __future__ import annotations

import threading
import time
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Any, LiteralString

from support.proxied_worker import PATIENCE, Work, at_work
from support.proxy import Proxy
from support.servers import wait_until
from support.sql import scalar
from support.workers import listening

if TYPE_CHECKING:
    from support.servers import Connection

INTERVAL = 1.0
"""The worker's poll interval."""
A_SECOND = 10_000
"""Notifications in the flood."""

NUMBERS: LiteralString = "n::text"
JUNK: LiteralString = """
  case mod(n, 100)
    when 0 then repeat(chr(1 + mod(n, 30000)), 2000)
    when 1 then ''
    when 2 then '{"job_id": ' || n || '}'
    when 3 then E'\\'; drop table job; --\\n'
    else md5(n::text)
  end
"""


def flood(conn: Connection, channel: str, seconds: float, payload: LiteralString = NUMBERS) -> int:
    """Notify as often as that, for so long; the answer is how often it was."""
    began, sent = time.monotonic(), 0
    while (elapsed := time.monotonic() - began) < seconds:
        due = int(elapsed * A_SECOND) - sent
        if due < 100:
            threading.Event().wait(0.005)
            continue
        # Equal ones in one transaction would become one.
        query = f"select pg_notify(%s, {payload}) from generate_series(%s::int, %s) n"
        conn.execute(query.encode(), [channel, sent + 1, sent + due])
        sent += due
    return sent


@dataclass(frozen=True)
class Disturbed:
    """What a flood has led to."""

    sent: int
    looks: int
    """How often the worker looked into its queue."""
    intervals: float
    """How long the flood was, in poll intervals."""

    @property
    def too_many(self) -> int:
        """Looks beyond one more in each interval."""
        # Each pause is up to a quarter shorter than the interval. The last ones allow for a way of
        # looking less and less often that begins anew with the flood.
        return max(0, self.looks - round(2 * self.intervals / 0.75 + 8))


def disturb(
    kind: str, database: str, conn: Connection, stranger: Connection, seconds: float
) -> Disturbed:
    """Flood the channel of an idle worker on the queue q; then it must still find a job."""
    # The listener goes past the proxy, which counts.
    options: dict[str, Any] = {
        "poll_interval": timedelta(seconds=INTERVAL),
        "listener_dsn": database,
    }
    with Proxy(database) as proxy, at_work(kind, proxy.dsn, Work(), **options) as worker:
        wait_until(lambda: listening(conn), PATIENCE)
        channel = scalar(conn, "select pgq_sql.wait_begin('q')")
        # Idle for so long that it looks in once an interval, and no more often.
        before = proxy.count(".claim(")
        wait_until(lambda: proxy.count(".claim(") >= before + 8, PATIENCE)
        before, began = proxy.count(".claim("), time.monotonic()
        sent = flood(stranger, str(channel), seconds, JUNK)
        looks = proxy.count(".claim(") - before
        intervals = (time.monotonic() - began) / INTERVAL
        # What is real is found all the same, and at once when the flood is over.
        conn.execute("select pgq_sql.enqueue('q')")
        worker.wait(acked=1)
    return Disturbed(sent, looks, intervals)
