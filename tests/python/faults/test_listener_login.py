"""The listener's login and protection, on a server that requires TLS and a password."""

import asyncio
import shutil

import pytest
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from pgq_sql import AsyncClient, Client, InvalidArgument, Worker
from pgq_sql._local_server._launcher import embedded_bindir
from pgq_sql.client._internal import blocking_client, database_of
from support.integrations.django_project import Project
from support.postgres.servers import install
from support.postgres.tls_server import tls_dsn, tls_server, write_password_file


@pytest.fixture(scope="module")
def tls(server_programs):
    if not shutil.which("openssl") or server_programs == embedded_bindir():
        pytest.skip("needs openssl, and a server that was built with it")
    with tls_server(server_programs) as server:
        yield server


def owner_dsn(tls, **settings):
    return tls_dsn(tls, user=tls.owner, password=tls.owner_password, **settings)


def with_async_pool(dsn, **options):
    return blocking_client(AsyncClient(AsyncConnectionPool(dsn, open=False, **options)))


CLIENTS = {
    "string": Client,
    "pool": lambda dsn: Client(ConnectionPool(dsn, open=False)),
    "async pool": with_async_pool,
    "async callback": lambda dsn: with_async_pool(dsn, configure=lambda _: asyncio.sleep(0)),
}


@pytest.mark.parametrize("kind", CLIENTS)
def test_a_weaker_listener_is_rejected(tls, kind):
    weaker = owner_dsn(tls, sslmode="require")
    as_strong = owner_dsn(tls, channel_binding="require")

    async def main():
        with CLIENTS[kind](as_strong) as client:
            for dsn in (as_strong, tls.dsn()):
                (await asyncio.to_thread(database_of(client).connect, dsn)).close()
            with pytest.raises(InvalidArgument, match="sslmode=verify-full, channel_binding=req"):
                await asyncio.to_thread(database_of(client).connect, weaker)

    asyncio.run(main())


def test_a_weaker_listener_stops_the_worker(tls):
    with tls.database() as name, Client(owner_dsn(tls, dbname=name)) as client:
        install(tls.dsn(name, tls.owner))
        weaker = owner_dsn(tls, dbname=name, sslmode="require")
        with pytest.raises(InvalidArgument, match="listener_dsn lacks sslmode=verify-full"):
            Worker(client, {"q*": print}, listener_dsn=weaker).run()


def test_the_environment_protects_the_listener(tls, monkeypatch):
    monkeypatch.setenv("PGSSLMODE", "verify-full")
    with (
        CLIENTS["pool"](owner_dsn(tls, sslmode="require")) as client,
        database_of(client).connect(tls_dsn(tls, sslmode=None)) as conn,
    ):
        assert conn.pgconn.ssl_in_use


def test_a_listener_reads_its_password_file_only_if_the_pool_has_no_password(tls, tmp_path):
    path = tmp_path / "pgpass"
    for in_pool, in_file in ((tls.owner_password, "outdated"), (None, tls.owner_password)):
        write_password_file(path, tls.owner, in_file)
        with CLIENTS["pool"](tls_dsn(tls, user=tls.owner, password=in_pool)) as client:
            conn = database_of(client).connect(tls_dsn(tls, passfile=str(path)))
            with conn:
                assert conn.info.user == tls.owner


@pytest.mark.lab
def test_django_supplies_the_login_that_a_listener_lacks(tls, tmp_path):
    other, password = tls.create_role()
    write_password_file(tmp_path / "pgpass", other, password)
    project = Project(tmp_path, owner_dsn(tls))
    project.write("settings.py", 'DATABASES["default"]["OPTIONS"] = {"sslmode": "verify-full"}')
    project.script(f"""
        import os, psycopg, pytest
        from pgq_sql import InvalidArgument
        from pgq_sql.client._internal import database_of
        from pgq_sql.django import client

        def user(settings):
            with database_of(client).connect({tls_dsn(tls)!r} + " " + settings) as conn:
                return conn.info.user

        pytest.raises(InvalidArgument, user, "sslmode=prefer")
        assert user("") == user("user={tls.owner}") == "{tls.owner}"
        for own in ("password=wrong", "passfile=missing", "user={other}"):
            pytest.raises(psycopg.OperationalError, user, own)
        os.environ.update(PGUSER="{other}", PGPASSFILE="pgpass")
        assert user("") == "{other}"
    """)
