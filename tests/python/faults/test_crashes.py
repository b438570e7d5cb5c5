"""The server crashes under load: it keeps what it acknowledged, and nothing else.

A short run: `make lab ARGS=crashes` is the long one.
"""

from __future__ import annotations

import random
from collections.abc import Iterator

import psycopg
import pytest

from harness.load.client_ledger import Receipts, consume, known, prepare, produce
from harness.load.crash_run import KINDS, Crashes
from pgq_sql import Client
from support.fixtures import CHOICE
from support.injection import inject, redefine
from support.private_server import PrivateServer, bindir_for
from support.servers import Connection, install


@pytest.fixture(scope="module")
def private(request: pytest.FixtureRequest) -> Iterator[PrivateServer]:
    bindir = bindir_for(request.config.stash[CHOICE])
    if bindir is None:
        pytest.skip("no server that could be killed")
    with PrivateServer(bindir) as private:
        yield private


@pytest.fixture
def private_database(private: PrivateServer) -> Iterator[str]:
    """The name of a database with the schema."""
    with private.server.database() as name:
        install(private.server.dsn(name, private.server.owner))
        yield name


def test_nothing_acknowledged_is_forgotten(private: PrivateServer, private_database: str) -> None:
    crashes = Crashes(private, private_database, seed=1)

    crashes.run([*KINDS])

    assert not any(crashes.wrong.values()), crashes.wrong
    assert crashes.crashes == dict.fromkeys(KINDS, 1)
    assert len(crashes.receipts.acked) > 150
    assert private.node.damages(private_database) == []


def test_a_damaged_index_is_noticed(private: PrivateServer) -> None:
    with private.server.database() as name:
        with private.server.admin(name) as admin:
            sign = "create or replace function sign_of(integer) returns integer immutable"
            admin.execute(f"{sign} return $1".encode())
            admin.execute("create table t as select generate_series(1, 9) n")
            admin.execute("create index on t (sign_of(n))")
            admin.execute(f"{sign} return -$1".encode())
        assert private.node.damages(name)


def test_what_is_forgotten_is_counted() -> None:
    """Each kind, made by hand: 1 to 4 are well."""
    told = Receipts(
        made={1: 11, 2: 12, 5: 15, 6: 16, 7: 17, 8: 11},
        unmade={3: 13, 9: 12},
        unsure={4: 14},
        acked={2: 1, 6: 1, 7: 1},
        claims=[(2, 12, 1), (6, 16, 1), (6, 16, 1), (7, 17, 1), (7, 17, 2), (8, 11, 1), (1, 11, 1)],
    )

    assert told.forgotten(([1, 6, 8], [2, 7])) == {
        "acknowledged jobs lost": 1,  # 5
        "acknowledged acks forgotten": 1,  # 6
        "jobs that ran again after an acknowledged ack": 2,  # 6, 7
    }
    assert told.reused == 1  # 12
    assert told.wrong(([1, 2, 9], [2, 5, 5])) == {
        "jobs that were rolled back and are there": 1,  # 9
        "jobs that are done and wait": 1,  # 2
        "jobs done twice": 1,  # 5
        "ids given twice": 1,  # 11
        "leases given twice": 2,  # of 11 and 16
    }


@pytest.mark.parametrize("deletes", [True, False])
def test_an_ack_that_does_not_delete_is_noticed(
    conn: Connection, database: str, deletes: bool
) -> None:
    prepare(conn)
    if not deletes:
        body = """
            update job set lease_until = null where id = any ($1);
            return query select n, id, 'acked' from unnest($1) with ordinality u (id, n);
        """
        inject(conn, redefine("ack_many", body))
    told, rng = Receipts(), random.Random(1)
    with Client(database) as client, psycopg.connect(database, autocommit=True) as other:
        while len(told.acked) < 50:
            produce(told, client, conn, rng, most=10)
            consume(told, client, other, rng)
    found = told.wrong(known(conn)) | told.forgotten(known(conn))
    assert any(found.values()) is not deletes, found
