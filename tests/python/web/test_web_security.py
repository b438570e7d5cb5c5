"""Authentication, CSRF protection, limits and database errors."""

import asyncio
import mimetypes
import re
from contextlib import ExitStack, closing
from datetime import timedelta

import httpx2
import pytest
from psycopg.conninfo import conninfo_to_dict
from psycopg.rows import dict_row
from psycopg_pool import ConnectionPool
from starlette.concurrency import run_in_threadpool
from starlette.exceptions import HTTPException
from starlette.responses import RedirectResponse
from starlette.testclient import TestClient

from pgq_sql.web import create_app
from pgq_sql.web._access._security import token_auth
from pgq_sql.web._routes import ROUTES
from support.commands.cli import UNREACHABLE
from support.postgres.servers import wait_until

STYLE = "/static/app.css"
PATHS = [route.path.format(job_id=1, action="cancel") for route in ROUTES]
PAUSE = "/queue/pause?name=q"


def opened(dsn=UNREACHABLE, **options):
    if "password" not in options:
        options.setdefault("auth", lambda _: True)
    return TestClient(create_app(dsn, **options), follow_redirects=False)


def form(http):
    http.get("/workers")
    return {"csrf_token": http.cookies["pgq_csrf"]}


@pytest.mark.parametrize(
    "options", [{}, {"password": ""}, {"auth": True}, {"password": "x", "auth": bool}]
)
def test_one_credential_is_required(options):
    with pytest.raises(ValueError, match="either a non-empty password or an auth function"):
        create_app(UNREACHABLE, **options)


def test_every_route_requires_the_password():
    with opened(password="pä:ss") as http:
        for path in [*PATHS, STYLE]:
            assert http.get(path).status_code == http.post(path).status_code == 401
        for wrong in ("", "pä", "pä:ss "):
            assert http.get(STYLE, auth=("pä:ss", wrong)).status_code == 401
        for header in (b"Basic", b"Basic a", b"Basic \xff", b"Bearer OnDDpDpzcw=="):
            assert http.get(STYLE, headers={"authorization": header}).status_code == 401
        assert http.get(STYLE, auth=("ada", "pä:ss")).status_code == 200


@pytest.mark.parametrize(
    ("result", "status"), [(True, 200), (False, 403), (None, 403), (RedirectResponse("/in"), 307)]
)
def test_auth_function(result, status):
    async def later(_):
        return result

    for auth in (lambda _: result, later):
        assert opened(auth=auth).get(STYLE).status_code == status


def test_an_auth_function_can_raise_an_http_error():
    def auth(_):
        raise HTTPException(401, "Log in.", {"WWW-Authenticate": "Bearer"})

    response = opened(auth=auth).get(STYLE)
    assert (response.status_code, response.text) == (401, "Log in.")
    assert response.headers["www-authenticate"] == "Bearer"


def test_only_true_accepts_a_request():
    with pytest.raises(TypeError, match="not str"):
        opened(auth=lambda _: "anonymous").get(STYLE)


def test_a_token_is_exchanged_for_a_cookie():
    with opened(auth=token_auth("right")) as http:
        for query in ("", "?token=", "?token=wrong", "?token=righ", "?token=é"):
            assert http.get(STYLE + query).status_code == 403
        assert not http.cookies
        login = http.get(f"{STYLE}?a=1&token=right", follow_redirects=False)
        assert login.headers["location"].endswith(f"{STYLE}?a=1")
        assert "HttpOnly" in login.headers["set-cookie"]
        assert http.get(STYLE).is_success
    with opened(auth=token_auth("after-a-restart")) as restarted:
        restarted.cookies = http.cookies
        assert restarted.get(STYLE).status_code == 403


def test_dashboards_on_two_ports_keep_their_cookies():
    first, second = (f"http://localhost:{port}{STYLE}" for port in (1, 2))
    with opened(auth=token_auth("a")) as one, opened(auth=token_auth("b")) as other:
        one.get(f"{first}?token=a")
        other.cookies = one.cookies
        assert other.get(f"{second}?token=b").status_code == 303
        one.cookies = other.cookies
        assert one.get(first).is_success


def test_changes_require_post_a_token_and_the_same_origin(client, database):
    job_id = client.enqueue("q").job_id
    with opened(database) as http:
        assert http.post(PAUSE, data={"csrf_token": ""}).status_code == 403
        valid = form(http)
        for path in PATHS:
            assert http.post(path).status_code == 403
        for token in ("", "é", "0" * 64):
            assert http.post(PAUSE, data={"csrf_token": token}).status_code == 403
        for headers in (
            {"origin": "null"},
            {"origin": "http://testserver:81"},
            {"sec-fetch-site": "same-site"},
        ):
            assert http.post(PAUSE, data=valid, headers=headers).status_code == 403
        assert http.get(PAUSE).status_code == 405
        for method in ("GET", "HEAD"):
            http.request(method, f"/jobs/{job_id}/cancel", params=valid)
        assert client.get_job(job_id).state == "ready"
        assert not client.resume_queue("q")
        http.post(PAUSE, data=valid, headers={"origin": "http://testserver"})
        assert client.resume_queue("q")


@pytest.mark.parametrize(
    ("capability", "read_only", "allowed"),
    [("admin", False, True), ("admin", True, False), ("observer", False, False)],
)
def test_who_can_change(client, role, capability, read_only, allowed):
    dsn = role()
    with opened(dsn, read_only=read_only) as http:
        assert "requires the observer capability" in http.get("/").text
        client.grant_access(conninfo_to_dict(dsn)["user"], capability)
        assert ("/queue/pause" in http.get("/queue?name=q").raise_for_status().text) == allowed
        assert http.post(PAUSE, data=form(http)).status_code == (303 if allowed else 403)
    assert client.resume_queue("q") == allowed


def test_request_limits():
    with opened() as http:
        assert http.get("/jobs", params={"queue": "q" * 16_384}).status_code == 414
        assert http.post(PAUSE, content=iter([b"a" * 40_000] * 2)).status_code == 413
        assert http.post(PAUSE, content=b"a=%ff").status_code == 400


def test_headers_of_an_error_page():
    response = opened().get("https://testserver/static/missing")
    assert response.status_code == 404
    assert f'"{STYLE}' in response.text
    assert set(re.findall("'(.*?)'", response.headers["content-security-policy"])) == {
        "none",
        "self",
    }
    assert response.headers["cache-control"] == "no-store"
    assert response.headers["set-cookie"].endswith("; HttpOnly; SameSite=Lax; Secure")


@pytest.mark.parametrize(
    ("name", "kind"),
    [("app.js", "text/javascript"), ("app.css", "text/css"), ("icon.svg", "image/svg+xml")],
)
def test_static_types_ignore_the_system(monkeypatch, name, kind):
    """Windows takes the types from its registry, and a browser obeys `nosniff`."""
    mimetypes.init()
    monkeypatch.setitem(mimetypes.types_map, name[name.index(".") :], "text/plain")
    assert mimetypes.guess_type(name)[0] == "text/plain"
    assert opened().get(f"/static/{name}").headers["content-type"].partition(";")[0] == kind


def test_outage(proxy):
    with opened(proxy.dsn) as http:
        assert http.get("/workers").status_code == 200
        proxy.refuse()
        proxy.cut()
        response = http.get("/workers")
        assert response.status_code == 503
        assert "The database is unreachable." in response.text
        assert "127.0.0.1" not in response.text
        proxy.accept()
        assert http.get("/workers").status_code == 200


def test_statement_timeout_does_not_change_a_pool(database, conn):
    with ExitStack() as stack:
        pool = ConnectionPool(database, min_size=1, open=False, kwargs={"row_factory": dict_row})
        stack.enter_context(pool)
        with conn.transaction():
            conn.execute("lock pgq_sql.job")
            http = opened(pool, statement_timeout=timedelta(milliseconds=50))
            assert http.get("/jobs").status_code == 504
        assert opened(pool).get("/jobs").status_code == 200
        show = "show statement_timeout"
        pooled = stack.enter_context(pool.connection()).execute(show).fetchone()
        assert tuple(pooled.values()) == conn.execute(show).fetchone()


def test_blocked_queries_leave_threads_for_the_host_application(database, conn):
    def blocked():
        query = "select from pg_locks where relation = 'pgq_sql.job'::regclass and not granted"
        return conn.execute(query).rowcount >= 8

    async def browse(app):
        transport = httpx2.ASGITransport(app)
        async with httpx2.AsyncClient(transport=transport, base_url="http://testserver") as http:
            with conn.transaction():
                conn.execute("lock pgq_sql.job")
                pages = asyncio.gather(*(http.get("/jobs") for _ in range(45)))  # 40 threads
                await asyncio.to_thread(wait_until, blocked, 20)
                await asyncio.wait_for(run_in_threadpool(int), 10)
                assert (await asyncio.wait_for(http.get(STYLE), 10)).is_success
            assert {page.status_code for page in await pages} == {200}

    with closing(create_app(database, auth=lambda _: True, statement_timeout=60)) as app:
        asyncio.run(browse(app))
