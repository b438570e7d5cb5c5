"""No error shows the password of a connection string."""

import asyncio
import os
import random
import socket
import subprocess
import sys
from urllib.parse import quote

import psycopg
import pytest
import sqlalchemy
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from sqlalchemy.orm import Session

from pgq_sql import AsyncClient, Client, PgqError, VersionMismatch, Worker, router
from pgq_sql.cli._app import run

MARK = "zqzq"
URL = "postgresql://app:{}@db.invalid/shop"
FORMS = (
    *(URL, f'"{URL}"', f" {URL}", f"jdbc:{URL}", f"PGQ_DSN={URL}", f"{URL}?schema=a"),
    "postgresql://app:{}@db",
    "postgis://app:{}@db.invalid/shop",
    "postgresql+psycopg://app:{}@db.invalid:1/shop",
    "postgresql://db.invalid/shop?sslpassword={}",
    "host=db.invalid password={}",
    "host=db.invalid password='{}",
    "host=db.invalid;password={}",
    "host= password={}",
    "user=app host=db.invalid,password={}",
    f"host={URL}",
)


@pytest.fixture
def no_hosts(monkeypatch):
    def refuse(*args, **kwargs):
        raise socket.gaierror("unknown host")

    monkeypatch.setattr(socket, "getaddrinfo", refuse)
    monkeypatch.delenv("PGHOSTADDR", raising=False)


def generated(count):
    rng = random.Random(1)
    symbols = [*"@/?#% &=:'\"\\[],;+é\n", "%ab", "%00", "\udcff"]
    for _ in range(count):
        password = MARK + "".join(one + MARK for one in rng.choices(symbols, k=rng.randrange(4)))
        yield rng.choice(FORMS).format(password)


def chain(error):
    if error is None:
        return ""
    return f"{error} {error!r} {chain(error.__cause__)} {chain(error.__context__)}"


def set_late(dsn):
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("PGQ_DSN", raising=False)
        client = Client()
        patch.setenv("PGQ_DSN", dsn)
        client.check()


def as_listener(dsn):
    Worker(Client("host=db.invalid"), {"q": print}, listener_dsn=dsn)
    Client(dsn).check()


USES = {
    "client": lambda dsn: Client(dsn).check(),
    "async": lambda dsn: asyncio.run(AsyncClient(dsn).check()),
    "late": set_late,
    "listener": as_listener,
    "router": lambda dsn: router.grant(dsn, "app", ["worker"]),
}


@pytest.mark.parametrize("use", USES)
def test_no_exception_shows_the_password(no_hosts, caplog, use):
    for dsn in generated(300):
        with pytest.raises((psycopg.Error, PgqError)) as raised:
            USES[use](dsn)
        assert MARK not in chain(raised.value) + caplog.text, ascii(dsn)


@pytest.mark.parametrize(
    ("dsn", "mistake"),
    [
        (f'"{URL}"', "seems malformed"),
        (URL.format("a@b"), "seems malformed"),
        (URL.format("%ab"), "seems malformed"),
        (URL.format("a%40b"), "unknown host"),
        ("postgresql://name%40server:a@db.invalid/shop", "unknown host"),
        ("host=db.invalid user=name@server password=a", "unknown host"),
    ],
)
def test_only_a_malformed_string_hides_the_cause(no_hosts, dsn, mistake):
    with pytest.raises(psycopg.Error, match=mistake):
        Client(dsn).check()


@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("migrate --dsn {}", 3),
        ("stats --dsn {}", 3),
        ("doctor --dsn {}", 3),
        ("stats --dsn {0} --dsn {0}2", 3),
        ("outbox q --dsn host=db.invalid --target-dsn '{}'", 3),
        (f"stats --dsn {URL.format(f'%ab{MARK}')}", 3),
        (f"migrate --dsn {URL.format(f'%ab{MARK}')}", 3),
        ("stats {} --dsn host=db.invalid", 1),
        ("jobs {} --dsn host=db.invalid", 1),
        ("cancel {} --dsn host=db.invalid", 1),
        ("{} stats", 2),
        ("worker {} --dsn host=db.invalid", 2),
        ("version {}", 2),
        ("job {}", 2),
        ("migrate --dns={}", 2),
        ("migrate {} --dsn host=db.invalid", 2),
        (f"version --dsn host=db.invalid password={MARK}", 2),
    ],
)
def test_no_command_prints_the_password(no_hosts, capsys, command, code):
    with pytest.raises(SystemExit) as raised:
        run(command.format(URL.format(f"a@{MARK}")).split(), None)
    assert MARK not in "".join(capsys.readouterr())
    assert raised.value.code == code


@pytest.mark.parametrize("password", [MARK, f"%{MARK}"])
def test_the_pytest_plugin_prints_no_password(tmp_path, password):
    (tmp_path / "test_it.py").write_text("def test_it(pgq_client): ...")
    dsn = f"postgresql+psycopg://app:{password}@/?hostaddr=&host={quote(str(tmp_path))}"
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "_pgq_sql_pytest", "--tb=long", f"--pgq-dsn={dsn}"],
        cwd=tmp_path,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ("OperationalError" if password == MARK else "percent-encoded") in done.stdout
    assert MARK not in done.stdout + done.stderr


def test_a_connection_in_place_of_a_pool_names_conn(database):
    engine = sqlalchemy.create_engine(
        "postgresql+psycopg://",
        creator=lambda: psycopg.connect(database),
        poolclass=sqlalchemy.NullPool,
    )
    with psycopg.connect(database) as conn, engine.connect() as wrapped, Session(engine) as session:
        for given in conn, conn.cursor(), wrapped, session:
            with pytest.raises(TypeError, match="conn=connection"):
                Client(given)


@pytest.mark.parametrize("rest", [f"1/{MARK}@db", f"a@b/{MARK}@db/shop", f"a@b/{MARK}@db:5432"])
def test_a_host_that_exists_does_not_reveal_the_password(no_hosts, tmp_path, rest):
    with pytest.raises(psycopg.OperationalError, match="seems malformed"):
        Client(f"postgresql://app:{rest}?host={quote(str(tmp_path))}").check()


def test_an_unusual_database_name_still_connects(database, admin):
    name = conninfo_to_dict(database)["dbname"] + "@a"
    admin.execute(f'create database "{name}" template template0')
    try:
        with (
            Client(make_conninfo(database, dbname=name)) as client,
            pytest.raises(VersionMismatch),
        ):
            client.check()
    finally:
        admin.execute(f'drop database "{name}" with (force)')
