"""A plain LISTEN loop, which shows how soon any program could have started a job.

A job's *extra wait* is the start of its handler minus the time at which this loop received the
notification of its commit. Both are values of `time.monotonic`, which all processes share.
"""

import math
import threading
import time
from contextlib import contextmanager

import psycopg

CHANNEL = "lab_control"
"""No worker listens on this channel, so its notifications cannot cause a claim."""


class ControlLoop:
    """Records when the jobs of one database commit. The caller gives each job a number."""

    def __init__(self, dsn):
        self._dsn = dsn
        self._received_at = {}

    @contextmanager
    def listening(self):
        """Listens until it has received every job that was committed within the block."""
        with psycopg.connect(self._dsn, autocommit=True) as conn:
            conn.execute(f"listen {CHANNEL}")
            thread = threading.Thread(target=self._receive, args=[conn])
            thread.start()
            try:
                yield self
            finally:
                # Notifications arrive in commit order, so this empty one is the last.
                with psycopg.connect(self._dsn) as other:
                    other.execute(f"notify {CHANNEL}")
                thread.join()

    def announce(self, conn, numbers):
        """Notifies the loop of these jobs when the open transaction of `conn` commits."""
        notify = "select pg_notify(%s, number::text) from unnest(%s::bigint[]) number"
        conn.execute(notify, [CHANNEL, list(numbers)])

    def extra_waits(self, started_at):
        """Returns the extra waits, in seconds, for a mapping of job numbers to start times."""
        return [start - self._received_at[number] for number, start in started_at.items()]

    def _receive(self, conn):
        for notification in conn.notifies():
            if not notification.payload:
                return
            self._received_at[int(notification.payload)] = time.monotonic()


def percentile_99(waits):
    """Returns the shortest of the waits that at least 99% of them do not exceed."""
    return sorted(waits)[math.ceil(len(waits) * 99 / 100) - 1]


def summarize(waits):
    """Returns the figures that an experiment records for some extra waits, by label."""
    if not waits:
        return {"jobs measured": 0}
    return {
        "jobs measured": len(waits),
        "99th percentile": f"{percentile_99(waits) * 1000:,.0f} ms",
        "maximum": f"{max(waits) * 1000:,.0f} ms",
    }
