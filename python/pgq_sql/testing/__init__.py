"""Helpers for testing producers and handlers against a real PostgreSQL server.

The accompanying pytest plugin loads automatically when this package is installed. It starts
nothing until a test requests one of its fixtures:

    def test_signup(pgq_client):
        pgq_client.create_queue("mails")
        sign_up("ada", pgq_client)
        assert_enqueued(pgq_client, "mails", payload={"to": "ada"})
        assert drain(pgq_client, {"mails": send}).acked == 1

`pgq_database` is the connection string of a database created for the test. `pgq_client` and
`pgq_async_client` are connected to it. The helpers also accept any other client.

While that database exists, and during `pgq_migrate`, a client, a migration or `pgq` raises
InvalidState if PGQ_DSN or libpq's variables would connect it to another database. That includes
the processes that the test starts. An explicit connection string, a pool and `conn=` are not
checked.
"""

from ._asserts import assert_enqueued, assert_not_enqueued, enqueued
from ._async_asserts import async_assert_enqueued, async_assert_not_enqueued, async_enqueued
from ._drain import Drained, async_drain, async_drain_on_wait, drain, drain_on_wait
from ._eager import eager
from ._errors import Runaway, Stalled
from ._inline import Run

__all__ = [
    "Drained",
    "Run",
    "Runaway",
    "Stalled",
    "assert_enqueued",
    "assert_not_enqueued",
    "async_assert_enqueued",
    "async_assert_not_enqueued",
    "async_drain",
    "async_drain_on_wait",
    "async_enqueued",
    "drain",
    "drain_on_wait",
    "eager",
    "enqueued",
]
