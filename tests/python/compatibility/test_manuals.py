"""The pages of earlier releases that main no longer has, unchanged from the Git history.

The tests in docs/ and django_app/ run the earlier versions of the pages and examples that remain.
"""

import os
import re
import secrets
import signal

import psycopg
import pytest

from support.install.programs import TIMEOUT, on_main_and
from support.install.releases import SCHEMAS, tree
from support.pages import code, queue_is_empty, run_sql, set_clock
from support.postgres.servers import ROOT, wait_until


def page_of(release, path):
    return str(tree(release) / path)


def run_until_ctrl_c(runner, program, finished):
    """Run a worker until `finished(output)` is true, and return all of its output."""
    with runner.started(runner.installation.python, "-u", "-c", program) as (process, output):

        def has_finished():
            assert process.poll() is None
            return finished(output())

        wait_until(has_finished, TIMEOUT, message="the worker's last job")
        process.send_signal(signal.SIGINT)
        assert process.wait(TIMEOUT) == 0
        return output()


def statements(sql):
    """Return the statements of a page of 0.1, whose comments are prose."""
    return re.findall(r"(?m)^(?!--)(.+?);", sql)


@on_main_and("0.1")
def test_tutorial_of_0_1(runner):
    page, rows = page_of("0.1", "docs/tutorial.md"), []
    with psycopg.connect(runner.dsn, autocommit=True) as conn:
        # Each statement follows the previous one after three seconds.
        each = statements(code(page, "sql"))
        for number, statement in enumerate(each):
            set_clock(conn, "clock_timestamp()", 3 * (number - len(each)))
            rows.append(conn.execute(statement).fetchone())
        set_clock(conn, "clock_timestamp()", 0)

    _, enqueued, claimed, retried, _, *others = rows
    assert (enqueued, retried) == ((1, "inserted"), ("retried",))
    assert claimed[:4] == (1, 1, {"to": "Ada"}, 1)
    assert others == [
        *((1, 2, 2), ("lost",), ("dead",), (1, "max attempts exceeded", "still broken")),
        *((2, "inserted"), (2, 1), (2, 2)),
    ]
    run_until_ctrl_c(runner, code(page, "python"), lambda text: "hello Alan (attempt 1)" in text)


@pytest.fixture
def shop(server):
    """A name for the README's role. Request it before the database, which it must outlive."""
    name = f"shop_{secrets.token_hex(6)}"
    yield name
    server.drop_role(name)


@on_main_and("0.1")
def test_readme_of_0_1(shop, runner, server):
    page = page_of("0.1", "README.md")
    script = runner.folder / "readme.sql"
    script.write_text(re.sub(r"\bshop\b", shop, code(page, "sql")))
    worker, revision = code(page, "python").split("from alembic import op")
    # The page creates a role.
    dsn = server.dsn(psycopg.conninfo.conninfo_to_dict(runner.dsn)["dbname"])

    output = runner.call("psql", "-XAt", "-v", "ON_ERROR_STOP=1", "-f", script, dsn)

    assert "\nacked\nretried\ndead\n" in output
    assert "\n3|failed|no such order\n" in output
    with psycopg.connect(dsn, autocommit=True) as conn:
        conn.execute(f"set role {shop}; insert into orders values (10, 1); reset role")
        # The orders are 8, 9 and 10. The lines of the threads can interleave.
        run_until_ctrl_c(
            runner, worker, lambda text: text.count("mail about") == 3 and queue_is_empty(conn)
        )
        assert conn.execute("select balance from accounts").fetchall() == [(95,)]

    runner.call("pgq", "migrate", "--downgrade", "--to", "base")
    runner.call(runner.installation.python, "-c", f"from alembic import op{revision}{MIGRATE}")


MIGRATE = """
import os, psycopg, sqlalchemy
from alembic.migration import MigrationContext
from alembic.operations import Operations

connect = lambda: psycopg.connect(os.environ["PGQ_DSN"])
with sqlalchemy.create_engine("postgresql+psycopg://", creator=connect).begin() as conn:
    with Operations.context(MigrationContext.configure(conn)):
        upgrade()
        assert conn.exec_driver_sql("select pgq_sql.schema_version()").scalar() == "0001"
        downgrade()
        assert conn.exec_driver_sql("select to_regclass('pgq_sql.jobs')").scalar() is None
"""


@on_main_and("0.2")
def test_tutorial_of_0_2(runner):
    page = page_of("0.2", "docs/tutorial.md")
    with psycopg.connect(runner.dsn, autocommit=True) as conn:
        run_sql(conn, page, pause=0.001)

        output = run_until_ctrl_c(runner, code(page, "python"), bool)

        assert code(page, "console").endswith(f"$ python greet.py\n{output}")
        assert queue_is_empty(conn)


OWN_TESTS = {
    "0.2": ("docs/test_examples.py::test_readme", "docs/test_example_programs.py"),
    "0.3": (
        "docs/test_examples.py::test_readme",
        "docs/test_example_programs.py",
        "docs/test_starts.py",
        "docs/test_steps_guide.py::test_example_program",
        "django_app/test_django_example.py",
    ),
}
OWN_TESTS |= {release: OWN_TESTS["0.3"] for release, schema in SCHEMAS.items() if schema > "0003"}
"""The tests with which each release ran its README, its first pages and its examples."""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "test"), [(release, test) for release, tests in OWN_TESTS.items() for test in tests]
)
def test_examples_run_on_their_own_release(runner, release, test):
    source = tree(release)
    modules = source / "examples/node/node_modules"
    if not modules.is_symlink():
        modules.symlink_to(ROOT / "examples/node/node_modules")
    # With PGQ_DSN, those tests use the running server.
    dsn = f"PGQ_DSN={runner.server_dsn}"
    browser = f"PGQ_TEST_CHROMIUM={os.environ.get('PGQ_TEST_CHROMIUM', '')}"
    python = ("env", dsn, browser, runner.installation.python)

    output = runner.call(*python, "-m", "pytest", "-q", f"{source}/tests/python/{test}")

    assert " passed" in output
