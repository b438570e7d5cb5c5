"""Floods a channel with spurious notifications and counts the polls that they cause."""

import time
from dataclasses import dataclass
from datetime import timedelta

from support.postgres.proxy import Proxy
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.proxied_worker import WAIT_TIMEOUT, Work, running_worker
from support.worker.workers import listening

POLL_INTERVAL = 1.0
PER_SECOND = 10_000

NUMBERS = "n::text"
ARBITRARY = """
  case mod(n, 100)
    when 0 then repeat(chr(1 + mod(n, 30000)), 2000)
    when 1 then ''
    when 2 then '{"job_id": ' || n || '}'
    when 3 then E'\\'; drop table job; --\\n'
    else md5(n::text)
  end
"""


def flood(conn, channel, seconds, payload=NUMBERS):
    """Sends PER_SECOND notifications per second and returns their number."""
    started, sent = time.monotonic(), 0
    while (elapsed := time.monotonic() - started) < seconds:
        due = int(elapsed * PER_SECOND) - sent
        if due < 100:
            time.sleep(0.005)
            continue
        # The payloads differ because PostgreSQL merges equal notifications in a transaction.
        query = f"select pg_notify(%s, {payload}) from generate_series(%s::int, %s) n"
        conn.execute(query, [channel, sent + 1, sent + due])
        sent += due
    return sent


@dataclass(frozen=True)
class FloodResult:
    sent: int
    polls: int
    intervals: float
    """The duration of the flood in poll intervals."""

    @property
    def excess_polls(self):
        """The polls beyond the regular one and one extra per interval."""
        # Jitter shortens an interval by up to a quarter. The 8 allows for the polling backoff,
        # which restarts when the flood begins.
        return max(0, self.polls - round(2 * self.intervals / 0.75 + 8))


def flood_idle_worker(kind, database, conn, sender, seconds):
    """Floods the channel of an idle worker on queue "q", which must then still find a new job."""
    # The proxy counts claims. The listener connects directly.
    options = {
        "poll_interval": timedelta(seconds=POLL_INTERVAL),
        "listener_dsn": database,
    }
    with Proxy(database) as proxy, running_worker(kind, proxy.dsn, Work(), **options):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        channel = scalar(conn, "select pgq_sql.wait_begin('q')")
        conn.execute("select pgq_sql.wait_end('q')")
        # Wait until the worker has backed off to one poll per interval.
        before = proxy.count("settle_and_claim(")
        wait_until(lambda: proxy.count("settle_and_claim(") >= before + 8, WAIT_TIMEOUT)
        before, started = proxy.count("settle_and_claim("), time.monotonic()
        sent = flood(sender, str(channel), seconds, ARBITRARY)
        polls = proxy.count("settle_and_claim(") - before
        intervals = (time.monotonic() - started) / POLL_INTERVAL
        conn.execute("select pgq_sql.enqueue('q')")
        wait_until(lambda: not scalar(conn, "select count(*) from pgq_sql.jobs"), WAIT_TIMEOUT)
    return FloodResult(sent, polls, intervals)
