"""Shared fixtures: one server per test process and a database without jobs per test.

`database` and `empty_database` are URIs of an ordinary role that owns the database and the schema.
`admin` is a superuser connection to the same database. See docs/internals/testing.md.
"""

import gc
import logging
import os
import secrets
import signal
import threading
from contextlib import closing, contextmanager
from functools import partial

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from pytest_postgresql.janitor import DatabaseJanitor

from harness.mutation.mutations import install_mutant, named
from pgq_sql import Client
from pgq_sql.worker._runtime._timings import TIMINGS
from pgq_sql.worker._services._sweeper import Sweeper
from pgq_sql.worker._steps import _waits  # noqa: F401  # or it would load within a short timeout
from support import environment, targets, time_limit
from support.fixtures import CHOICE, LABEL, dbname_of, no_session_left
from support.integrations.clock import install_settable_clock
from support.postgres import running_server
from support.postgres.cluster import copy_of, routed_cluster, server_with_plproxy
from support.postgres.executors import Source, executor_for, login_of
from support.postgres.proxy import Proxy
from support.postgres.reuse import lender_for
from support.postgres.servers import Choice, install, wait_until
from support.schema import pgtap
from support.shared_server import SharedServer
from support.worker.workers import NEVER, set_timings

pytest.register_assert_rewrite(
    "harness.lifecycle",
    "harness.races.interleaving",
    "harness.oracles.state_machine",
    "support.worker.handlers",
)

MAX_PROCESSES = 16  # each runs its own server
LAB_TIMEOUT = 3600  # seconds
TEMPLATE = pytest.StashKey[str]()


def pytest_addoption(parser):
    parser.addoption(
        "--pg",
        metavar="VERSION|PATH",
        help="server to test on: a major version, a directory of programs, or `embedded`",
    )
    parser.addoption(
        "--target",
        choices=targets.NAMES,
        help="run only the tests of this make target; see docs/internals/testing.md",
    )
    parser.addoption(
        "--no-reuse", action="store_true", help="give each test a new database and new sessions"
    )
    parser.addoption("--mutant", help="apply this mutation to the schema")


@pytest.hookimpl(trylast=True)  # after pytest has chosen the colours of its own report
def pytest_configure(config):
    config.pluginmanager.register(time_limit)
    # A shell starts background jobs with SIGINT ignored, and subprocesses would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    choice = config.stash[CHOICE] = _choice(config)
    environment.isolate(temporary_server=choice.dsn is None)
    if choice.dsn is None:
        return
    running_server.require_usable(choice.dsn)
    # A test that runs pytest already holds the lock. The mutation runner would take a long wait for
    # the lock for an effect of the mutant.
    if "PYTEST_CURRENT_TEST" not in os.environ and config.getoption("--mutant") is None:
        config.pluginmanager.register(SharedServer(choice.dsn))


def _choice(config):
    try:
        return Choice.of(config.getoption("--pg"), os.environ)
    except FileNotFoundError as error:
        raise pytest.UsageError(str(error)) from error


def _target(config):
    """Return the target that limits the run, or None if the command line overrides --target."""
    target = config.getoption("--target")
    if target == "core":
        # Other tests may need packages that `make test` does not install. So folders, -k and -m
        # select among its tests.
        overridden = all(path.partition("::")[0].endswith(".py") for path in config.args)
    else:
        overridden = (
            config.args_source is pytest.Config.ArgsSource.ARGS
            or config.getoption("keyword")
            or config.getoption("markexpr") != "not lab"
        )
    return None if overridden else target


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector from scanning the imported modules again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.enable()


def pytest_ignore_collect(collection_path, config):
    target = _target(config)
    if target and collection_path.match("test_*.py"):
        return not targets.may_include(target, collection_path) or None
    if target and collection_path.parent == targets.TESTS and collection_path.is_dir():
        # The conftest.py of another folder may import packages that this target does not install.
        files = collection_path.rglob("test_*.py")
        return not any(targets.may_include(target, file) for file in files) or None
    return None


@pytest.hookimpl(tryfirst=True)  # before -m selects tests
def pytest_collection_modifyitems(config, items):
    for item in items:
        if targets.only_in_lab(item):
            item.add_marker("lab")
        if item.get_closest_marker("lab"):
            item.add_marker(pytest.mark.timeout(LAB_TIMEOUT))
    if target := _target(config):
        others = [item for item in items if not targets.includes(target, item)]
        config.hook.pytest_deselected(items=others)
        items[:] = [item for item in items if targets.includes(target, item)]


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers(config):
    """Run two processes per core, because many tests wait on timers and locks.

    The core tests rarely wait, and each further process would repeat the start-up.
    """
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    most = MAX_PROCESSES if _choice(config).dsn is None else running_server.MAX_PROCESSES
    per_core = 1 if _target(config) == "core" else 2
    return min(per_core * (cores or 1), most)


def pytest_report_header(config):
    choice = config.stash[CHOICE]
    return [f"server: {choice.describe()}, {Source.of(choice).value}", f"pgTAP: {pgtap.script()}"]


def pytest_sessionfinish(session):
    # The pytest-xdist controller starts no server, so the workers send it the version.
    output = getattr(session.config, "workeroutput", None)
    if output is not None and LABEL in session.config.stash:
        output["label"] = session.config.stash[LABEL]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    label = getattr(node, "workeroutput", {}).get("label")
    if label is not None:
        node.config.stash[LABEL] = label


def pytest_terminal_summary(terminalreporter, config):
    for counted, text in {
        "assertions": "pgTAP: {} assertions in {} files",
        "calls": "edge-case arguments: {} calls",
    }.items():
        counts = [
            int(value)
            for report in terminalreporter.getreports("passed")
            for name, value in report.user_properties
            if name == counted
        ]
        if counts:
            terminalreporter.write_line(text.format(sum(counts), len(counts)))
    if LABEL in config.stash:
        terminalreporter.write_line(f"tested on {config.stash[LABEL]}")
    if _target(config) == "core":
        terminalreporter.write_line("only the core tests were selected: see also `make test-full`")
    elif config.getoption("--target") == "core" and _lacked_a_module(terminalreporter):
        terminalreporter.write_line("a module is missing: run these files with `make test-full`")


def _lacked_a_module(terminalreporter):
    reports = [*terminalreporter.getreports("error"), *terminalreporter.getreports("failed")]
    return any("No module named" in report.longreprtext for report in reports)


@pytest.fixture(scope="session", autouse=True)
def no_sweeps():
    """Keeps this process's workers from sweeping, which would happen at any point of a test."""
    start = Sweeper.start
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Sweeper, "start", lambda _: None)
        yield start


@pytest.fixture(scope="session", autouse=True)
def no_prefetch_releases():
    """Keeps this process's workers from releasing the jobs that a busy machine starts late.

    A release changes the order of the jobs and the counts of the worker's report.
    """
    with pytest.MonkeyPatch.context() as patch:
        set_timings(patch, max_prefetch_wait=NEVER)
        yield


@pytest.fixture(scope="session", autouse=True)
def no_settlements_at_exit():
    """Keeps this process's workers from calling their databases after those have been dropped."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("pgq_sql.worker._worker.settle_at_exit", lambda *_: None)
        yield


@pytest.fixture
def prefetch_releases(monkeypatch):
    """Lets the test's workers release the jobs that have not started after the usual time."""
    set_timings(monkeypatch, max_prefetch_wait=TIMINGS.max_prefetch_wait)


@pytest.fixture(autouse=True)
def log_levels():
    """Restores the levels of the loggers, which a command that runs in this process may set."""

    def loggers():
        named = logging.root.manager.loggerDict.copy().values()
        return [one for one in named if isinstance(one, logging.Logger)]

    before = {one: one.level for one in [logging.root, *loggers()]}
    yield
    ours = [one for one in loggers() if one.name.partition(".")[0] == "pgq_sql"]
    for one in [logging.root, *ours]:
        if one.level != (level := before.get(one, logging.NOTSET)):
            one.setLevel(level)


@pytest.fixture
def sweeps(no_sweeps, monkeypatch):
    """Lets the test's workers sweep."""
    monkeypatch.setattr(Sweeper, "start", no_sweeps)


@pytest.fixture(scope="session")
def executor(request):
    """pytest-postgresql's object for the server under test."""
    try:
        return executor_for(request, request.config.stash[CHOICE])
    except Exception:
        # Most other tests would only repeat this error.
        request.session.shouldfail = (
            "the server did not start: see the captured output, or set PGQ_TEST_PG to another one"
        )
        raise


@pytest.fixture(scope="session")
def server(request, executor):
    """The server under test."""
    with closing(request.config.stash[CHOICE].prepare(login_of(executor))) as server:
        request.config.stash[LABEL] = server.label
        with server.admin() as server.control:
            yield server
        server.control = None
        server.drop_templates()
        server.drop_role(server.owner)


@pytest.fixture(scope="session")
def template(request, server):
    """The name of a database with the schema. Cloning fails while a session is connected to it."""
    name = f"pgq_template_{secrets.token_hex(6)}"
    with DatabaseJanitor(
        host=server.host,
        port=server.port,
        user=server.user,
        password=server.password,
        dbname=name,
        template_dbname="template0",
    ):
        server.execute(f"alter database {name} owner to {server.owner}")
        install(server.dsn(name, server.owner))
        if mutant := request.config.getoption("--mutant"):
            with psycopg.connect(server.dsn(name, server.owner)) as conn:
                install_mutant(conn, named(mutant))
        server.compact_catalogs(name)
        request.config.stash[TEMPLATE] = name
        yield name


@pytest.fixture(scope="session")
def template_with_clock(server, template):
    """The name of a database with the schema and the clock of the interleaving tests."""
    from harness.races.interleaving import install_clock

    with server.database(template, prefix="pgq_template") as name:
        install_clock(server.dsn(name, server.owner))
        yield name


@pytest.fixture(scope="session")
def template_with_settable_clock(server, template):
    """The name of the database that `database_with_settable_clock` is like."""
    with server.database(template, prefix="pgq_template") as name:
        install_settable_clock(server.dsn(name, server.owner))
        yield name


@pytest.fixture(scope="session")
def lend(request, server):
    """A context manager for the owner's URI of a database that is like a clone of a template."""
    # The pool can neither answer a request for a password nor read encrypted messages.
    if request.config.getoption("--no-reuse") or not server.temporary:
        yield partial(_new_clone, server)
    else:
        with lender_for(server) as lender:
            yield lender.lend


@pytest.fixture
def empty_database(server):
    """The URI of a database without the schema."""
    with _new_clone(server, None) as dsn:
        yield dsn


@pytest.fixture
def clone(request, server, lend):
    """Like `lend`, but the database is new if the test needs that, or could not pass it on."""
    marker = request.node.get_closest_marker
    is_new = marker("fresh") or marker("alone") or "role" in request.fixturenames
    return partial(_new_clone, server) if is_new else lend


@pytest.fixture
def database(request, server, template, clone):
    """The URI of a database with the schema, which earlier tests may have used."""
    # The tests that override `template` change the schema, so they could not pass a database on.
    is_overridden = template != request.config.stash.get(TEMPLATE, None)
    with _new_clone(server, template) if is_overridden else clone(template) as dsn:
        yield dsn


@pytest.fixture
def database_with_settable_clock(clone, template_with_settable_clock):
    """Like `database`, for `pages.set_clock`. Its doctor skips the costly checks of the catalog."""
    with clone(template_with_settable_clock) as dsn:
        yield dsn


@pytest.fixture
def old_database(server, release):
    """The URI of a database with the schema release that the test's parameter `release` names."""
    with _new_clone(server, server.template_of(release)) as dsn:
        yield dsn


@contextmanager
def _new_clone(server, template):
    with server.database(template) as name:
        yield server.dsn(name, server.owner)
        no_session_left(server, name)


@pytest.fixture
def connect(request, database):
    """Opens connections to `database` or another URI, in autocommit mode by default."""
    failures = []
    opened = []

    def note_failure(notice):
        if notice.message_primary.startswith("queue maintenance failed"):
            failures.append(notice.message_primary)

    def open_one(dsn=None, **options):
        options.setdefault("autocommit", True)
        # Identifies the connection in pg_stat_activity and in the report of leaked sessions.
        options.setdefault("application_name", f"test connection {len(opened)}")
        conn = psycopg.connect(dsn or database, **options)
        conn.add_notice_handler(note_failure)
        opened.append(conn)
        return conn

    try:
        yield open_one
    finally:
        for conn in opened:
            conn.close()
    # A claim turns these errors into warnings, which would hide bugs from the tests.
    if allowed := request.node.get_closest_marker("maintenance_may_fail"):
        failures = [one for one in failures if allowed.kwargs.get("cause", "") not in one]
    assert not failures


@pytest.fixture
def conn(connect):
    """An autocommit connection of the owner to `database`."""
    return connect()


@pytest.fixture
def proxy(database):
    """A proxy to `database` that can inject network faults."""
    with Proxy(database) as proxy:
        yield proxy


@pytest.fixture
def admin(server, database, connect):
    """An autocommit connection of the administrator to `database`."""
    return connect(server.dsn(dbname_of(database)))


@pytest.fixture
def role(server, database):
    """Creates login roles for one test. Each call returns the new role's URI."""
    created = []
    dbname = dbname_of(database)

    def make():
        name, password = server.create_role()
        created.append(name)
        return server.dsn(dbname, name, password)

    try:
        yield make
    finally:
        for name in created:
            server.drop_role(name, dbname)


@pytest.fixture
def as_role(role, conn, connect):
    """Connects as a new role with the given capabilities, such as `as_role("producer")`."""

    def make(*capabilities):
        dsn = role()
        for capability in capabilities:
            conn.execute(
                "select pgq_sql.grant_access(%s, %s)", [conninfo_to_dict(dsn)["user"], capability]
            )
        return connect(dsn)

    return make


@pytest.fixture
def client(database):
    """A client of `database`, in which the queue "q" exists with default settings."""
    with Client(database) as client:
        client.create_queue("q")
        yield client


@pytest.fixture(scope="module")
def opened(template_with_clock, lend):
    """A `Stage` for interleaving tests, on one database for the whole module."""
    # Imported here so that pytest rewrites the module's assertions.
    from harness.races.interleaving import Stage

    with lend(template_with_clock) as dsn, closing(Stage(dsn)) as stage:
        yield stage


@pytest.fixture
def no_thread_left():
    """Fails the test if it leaves a thread running. Apply it with `pytest.mark.usefixtures`."""
    before = set(threading.enumerate())
    yield
    wait_until(lambda: set(threading.enumerate()) <= before, 20, message="the end of all threads")


@pytest.fixture(scope="session")
def router_server(server):
    """A server that has PL/Proxy."""
    with server_with_plproxy(server) as found:
        yield found


@pytest.fixture(scope="session")
def cluster_template(router_server, server, template):
    """The cluster that `cluster` copies."""
    with routed_cluster(router_server, server, template) as started:
        yield started


@pytest.fixture
def cluster(cluster_template, router_server, clone):
    """A router with shards 0, 1 and 2."""
    with copy_of(cluster_template, router_server, clone) as started:
        yield started
