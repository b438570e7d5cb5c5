"""Runs the wrapper of postgrest.md as PostgREST would, and the CTE of other-languages.md."""

import json
import re

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from support.pages import code, queue_is_empty, text_of


@pytest.fixture
def post(conn, admin, role):
    """Run the recipe, and return a function that calls the wrapper as a request does."""
    roles = {name: conninfo_to_dict(role())["user"] for name in ("anon", "authenticated")}
    # Supabase grants new functions of the schema public to both roles.
    conn.execute(
        "alter default privileges in schema public grant all on functions to "
        + ", ".join(roles.values())
    )
    recipe = code("docs/howto/postgrest.md", "sql")
    conn.execute(re.sub(r"\b(anon|authenticated)\b", lambda name: roles[name[0]], recipe))

    def call(name, claims, year):
        with admin.transaction():
            admin.execute(
                "select set_config('role', %s, true), set_config('request.jwt.claims', %s, true)",
                [roles[name], json.dumps(claims)],
            )
            admin.execute("select public.request_export(year => %s)", [year])

    return call


def test_each_user_enqueues_one_job_per_year(conn, post):
    for user in "a", "a", "b":
        post("authenticated", {"sub": user}, 2025)

    jobs = conn.execute("select payload from pgq_sql.claim('exports', 'me', 10)").fetchall()
    assert jobs == [({"user_id": user, "year": 2025},) for user in "ab"]
    assert not conn.execute("select from pgq_sql.doctor() where finding ~ 'privileges'").rowcount


@pytest.mark.parametrize(
    ("name", "claims", "year", "message"),
    [
        ("anon", {"sub": "a"}, 2025, "permission denied for function request_export"),
        ("authenticated", {}, 2025, "sign in first"),
        ("authenticated", {"sub": "a"}, 1999, "year must be"),
        ("authenticated", {"sub": "a"}, None, "year must be"),
    ],
)
def test_rejected_requests(conn, post, name, claims, year, message):
    with pytest.raises(psycopg.Error, match=message):
        post(name, claims, year)

    assert queue_is_empty(conn)


def test_a_call_in_an_unreferenced_cte_is_not_executed(conn):
    pitfalls = text_of("docs/howto/other-languages.md#Driver pitfalls")
    query = re.search(r"`(with job as [^`]+)`", pitfalls)[1].replace("...", "'q'")
    conn.execute("select pgq_sql.create_queue('q')")

    conn.execute(query)
    conn.execute(query.replace(" as ", " as materialized "))
    assert queue_is_empty(conn)

    conn.execute(f"{query} from job")
    assert not queue_is_empty(conn)
