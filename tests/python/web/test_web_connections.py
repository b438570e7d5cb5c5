"""The round trips and the timeout of the dashboard's queries, on each kind of connection."""

import secrets
from contextlib import ExitStack
from datetime import timedelta

import psycopg
import pytest
from psycopg.conninfo import make_conninfo
from psycopg_pool import ConnectionPool
from starlette.routing import Route
from starlette.testclient import TestClient

from pgq_sql import Client
from pgq_sql._schema._install import migrate
from pgq_sql.web import Dashboard, create_app
from pgq_sql.web._routes import ROUTES
from support.fixtures import dbname_of
from support.postgres.pgbouncer import PROGRAM, Pgbouncer
from support.postgres.round_trips import RoundTrips

MAX_TRIPS = {
    "/": 10,
    "/queues": 11,
    "/queue?name=q": 16,
    "/limits": 4,
    "/group?queue=q&group_key=g": 7,
    "/tasks": 6,
    "/schedules": 6,
    "/workers": 4,
    "/worker?name=w": 5,
    "/jobs": 17,
    "/jobs/{job_id}": 25,
    "/retrying": 6,
    "/dead": 6,
}

needs_pgbouncer = pytest.mark.skipif(PROGRAM is None, reason="pgbouncer is not installed")


def opened(conninfo, **options):
    return TestClient(create_app(conninfo, auth=lambda _: True, **options))


@pytest.fixture
def job_id(client):
    """A job on which another depends. Each page also has several rows to show."""
    client.create_queue("other")
    for queue in ("q", "other"):
        client.schedule(queue, queue, cron="0 0 29 2 *")
        client.enqueue_many(queue, range(5))
        dead, retrying, _running = client.claim(queue, "w", n=3)
        client.dead_letter(dead.job_id, dead.token, error="failed")
        client.retry(retrying.job_id, retrying.token, error="failed", delay=timedelta(hours=1))
        client.enqueue(queue, group_key="g")
    first = client.enqueue("q").job_id
    client.enqueue("q", depends_on=[first])
    return first


def test_every_page_has_a_limit():
    routes = [route for route in ROUTES if isinstance(route, Route)]
    pages = {route.path for route in routes if route.methods == {"GET", "HEAD"}}
    assert pages == {url.partition("?")[0] for url in MAX_TRIPS}


@pytest.mark.parametrize("kind", ["dsn", "pool", "LATIN1"])
def test_round_trips_of_each_page(database, job_id, kind):
    with RoundTrips(database) as trips, ExitStack() as stack:
        dsn = trips.to(client_encoding="LATIN1") if kind == "LATIN1" else trips.dsn
        pool = kind == "pool" and stack.enter_context(ConnectionPool(dsn, min_size=1, open=False))
        web = stack.enter_context(opened(pool or dsn))
        web.get("/workers")  # connects
        for url, limit in MAX_TRIPS.items():
            trips.clear()
            assert web.get(url.format(job_id=job_id)).status_code == 200, url
            assert 0 < trips.total <= limit, f"{url}\n{trips}"


@needs_pgbouncer
@pytest.mark.usefixtures("client")
def test_the_timeout_applies_behind_a_pooler_and_reaches_no_other_client(server, database, conn):
    # With one server session, the other client would see a leaked setting.
    with Pgbouncer(server, size=1) as pooler:
        dsn = pooler.dsn(dbname_of(database))
        with opened(dsn, statement_timeout=0.05) as web, conn.transaction():
            conn.execute("lock pgq_sql.job")
            assert web.get("/jobs").status_code == 504
        with opened(dsn) as web, psycopg.connect(dsn, autocommit=True) as other:
            assert web.get("/jobs").status_code == 200
            show = "show statement_timeout"
            assert other.execute(show).fetchone() == conn.execute(show).fetchone()


@pytest.mark.parametrize("url", ["/queue/pause?name=q", "/group/limits?queue=q&group_key=g"])
@pytest.mark.usefixtures("client")
def test_the_timeout_applies_to_actions(database, conn, url):
    with opened(database, statement_timeout=0.2) as web, conn.transaction():
        web.get("/workers")
        conn.execute("lock pgq_sql.queue")
        form = {"csrf_token": web.cookies["pgq_csrf"], "rate_limit": "5"}
        assert web.post(url, data=form, follow_redirects=False).status_code == 504


@pytest.mark.parametrize("url", ["/", "/queues", "/queue?name=q"])
@pytest.mark.usefixtures("client")
def test_a_page_loads_although_doctor_times_out(database, monkeypatch, url):
    def doctor(_client):
        raise psycopg.errors.QueryCanceled

    monkeypatch.setattr(Client, "doctor", doctor)
    with opened(database) as web:
        page = web.get(url).raise_for_status().text
    assert "Health is unknown" in page
    assert "No problems found" not in page


@pytest.mark.parametrize("autocommit", [False, True])
def test_a_failed_query_leaves_a_pools_connection_unchanged(database, autocommit):
    kwargs = {"autocommit": autocommit}
    with ConnectionPool(database, min_size=1, open=False, kwargs=kwargs) as pool:
        with pool.connection() as before:
            pass
        with opened(pool) as web:
            assert web.get("/queue?name=missing").status_code == 404
        with pool.connection() as after:
            assert (after, after.autocommit) == (before, autocommit)


@pytest.mark.parametrize(
    "setting",
    ["standard_conforming_strings=on", "standard_conforming_strings=off", "client_encoding=SJIS"],
)
def test_filter_values_can_contain_any_characters(database, client, setting):
    keys = ["'; select 1 --", "\\'", "%s %(filter)s $1", "表' ä"]
    ids = {key: client.enqueue("q", group_key=key).job_id for key in keys}
    with opened(make_conninfo(database, options=f"-c{setting}")) as web:
        for key in keys:
            page = web.get("/jobs", params={"queue": "q", "group_key": key})
            assert [one for one in keys if f'id="job-{ids[one]}"' in page.text] == [key]


def test_a_forms_values_are_not_in_the_text_of_a_statement(proxy, client):
    job_id = client.enqueue("q").job_id
    with opened(proxy.dsn) as web:
        web.get("/workers")
        form = {"csrf_token": web.cookies["pgq_csrf"], "value": '"confidential"'}
        assert web.post(f"/jobs/{job_id}/signal?name=paid", data=form).status_code == 200
    assert (proxy.count(".signal("), proxy.count("confidential")) == (1, 0)


@pytest.mark.parametrize("search", ["to:confidential", "error:confidential"])
def test_a_searchs_values_are_not_in_the_text_of_a_statement(proxy, client, search):
    client.enqueue("q", {"to": "confidential"})
    [job] = client.claim("q", "w")
    client.retry(job.job_id, job.token, error="confidential")
    with opened(proxy.dsn) as web:
        assert f'id="job-{job.job_id}"' in web.get("/jobs", params={"q": search}).text
    assert proxy.count("confidential") == 0


def test_a_dashboard_can_use_the_applications_client(client):
    job_id = client.enqueue("q").job_id
    web = TestClient(Dashboard(client, lambda _: True, read_only=False, hide_payloads=False))
    assert f'id="job-{job_id}"' in web.get("/jobs").text


@pytest.fixture
def english_database(server):
    """An empty database that sorts "ä" before "b", unlike the collation "C" of names and keys."""
    name = f"pgq_test_{secrets.token_hex(6)}"
    with server.admin() as admin:
        try:
            admin.execute(
                f"create database {name} owner {server.owner} template template0"
                " encoding 'UTF8' locale_provider icu icu_locale 'en'"
            )
        except psycopg.errors.FeatureNotSupported:
            pytest.skip("the server was built without ICU")
        try:
            yield server.dsn(name, server.owner)
        finally:
            admin.execute(f"drop database {name} with (force)")


def test_a_page_continues_after_a_name_that_is_not_ascii(english_database):
    schema = "100% ä"
    names = ["backup", "zählung", "überblick", "āgain"]
    migrate(english_database, schema=schema)
    with Client(english_database, schema=schema) as client:
        client.create_queue("q")
        for name in names:
            client.schedule(name, "q", cron="0 0 29 2 *")
    with opened(english_database, schema=schema) as web:
        page = web.get("/schedules", params={"after": "ärger"}).raise_for_status().text
        assert [name for name in names if name in page] == ["überblick", "āgain"]
        assert web.get("/group", params={"queue": "q", "group_key": "ä"}).status_code == 200
