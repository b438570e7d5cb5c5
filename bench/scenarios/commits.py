"""Measures an application's enqueuing transactions beside workers when commits are slow.

Each set-up and commit time is a scenario with its own server, because the lock of NOTIFY is
server-wide. The times of transactions include the wait for a free session, so under overload they
grow with the duration of the load. A load can include the start of the contention.
"""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from importlib.metadata import distribution
from pathlib import Path
from statistics import median, quantiles

from bench.harness import pgbench
from bench.harness.delays import Delays
from bench.harness.scenario import Round, Row, Scenario
from bench.harness.server import ROOT, TIMEOUT, Server, temporary_cluster, wait_until
from bench.harness.standby import synchronous_standby
from bench.harness.task_queues import DEFAULT, OVERRIDES, PROCRASTINATE, available
from bench.harness.worker_command import WorkerCommand
from bench.scenarios.commands import FLAGS

GROUP = "commits"
COMMIT_MS = (3, 10)
ROUND_TRIP_MS = 1
PRODUCERS = 16
OFFERED_RATE = 500

# The durations of the loads, in seconds.
LONG = 30
"""The closed loop with notifications. Polling under contention ends at least once in this time."""
SHORT = 6
OFFERED = 4
SHORTEST = 2
WARM_UP = 0.5
"""The start of each load, in which its sessions compile the functions, does not count."""

CONTROL = "notify => false"
RATE, MEDIAN, P99 = "commits/s", "median", "p99"

ORDERS = "create table orders (id bigserial primary key, receipts int default 0, attempt int);"
TRANSACTION = """\\set queue random(1, {queues})
begin;
insert into orders default values returning id \\gset
select {call};
commit;
"""
PAYLOAD = "jsonb_build_object('order', :id::bigint)"
DEFER = (
    f"procrastinate_defer_jobs_v1(array[row('q1', 'send_receipt', 0, null, null, {PAYLOAD}, null)"
    "::procrastinate_job_to_defer_v1])"
)
PAUSE = "select pgq_sql.pause_queue('q1');"
RESUME = "select pgq_sql.resume_queue('q1');"


@dataclass(frozen=True)
class Setup:
    """The queues, which are named q1, q2 and so on, and their workers."""

    name: str
    label: str
    workers: tuple[str, ...] = ("q1",)
    """Each worker's queue or pattern."""
    queues: int = 1
    queue_options: str = ""
    job_options: str = ""
    preparation: str = ""
    drains: bool = True
    """If true, the workers can finish all jobs after each load."""
    commit_ms: tuple[int, ...] = COMMIT_MS[:1]

    def scenario_name(self, commit_ms: int) -> str:
        """Return the name under which the set-up is selected and stored."""
        return f"{GROUP}-{commit_ms}ms-{self.name}"


FOUR_WORKERS = ("q1",) * 4
STANDBY = Setup("standby", "4 workers, standby", FOUR_WORKERS)
README = Setup(
    "readme",
    "4 workers with child processes, paused and resumed",
    FOUR_WORKERS,
    queue_options=DEFAULT.queue_settings,
    job_options=", headers => jsonb_build_object('task', 'send_receipt')",
)
PEER = Setup(PROCRASTINATE.name, PROCRASTINATE.name, workers=(), drains=False, commit_ms=COMMIT_MS)
SETUPS = [
    Setup("1-worker", "1 worker"),
    Setup("4-workers", "4 workers", FOUR_WORKERS, commit_ms=COMMIT_MS),
    Setup("32-workers", "32 workers", ("q1",) * 32, commit_ms=COMMIT_MS),
    Setup("8-queues", "8 queues, a worker each", tuple(f"q{n + 1}" for n in range(8)), queues=8),
    Setup("100-tenants", "100 tenant queues", ("q*",), queues=100, commit_ms=COMMIT_MS),
    Setup("paused", "Paused", preparation=PAUSE, drains=False),
    Setup(
        "rate-limit",
        "At its rate limit",
        queue_options=", rate_limit => 100, rate_interval => '1 minute'",
        drains=False,
    ),
    Setup("delayed", "Delay of 30 s", job_options=", delay => '30 s'", drains=False),
    STANDBY,
    README,
    PEER,
]


@dataclass(frozen=True)
class Application:
    """The producers of a set-up."""

    setup: Setup
    database: Server
    call: str
    scale: float

    def measure(self, contender: str, seconds: float) -> Round:
        """Run a closed loop and then the offered rate, and return the contender's figures."""
        seconds = max(SHORTEST, seconds * self.scale)
        commits = len(self.run(seconds))
        times = self.run(max(SHORTEST, OFFERED * self.scale), f"--rate={OFFERED_RATE}")
        figures = {
            RATE: commits / (seconds - WARM_UP),
            MEDIAN: median(times),
            P99: quantiles(times, n=100, method="inclusive")[-1],
        }
        return {f"{contender}, {name}": value for name, value in figures.items()}

    def run(self, seconds: float, options: str = "") -> list[float]:
        """Return the milliseconds of each transaction that ended after the warm-up."""
        script = TRANSACTION.format(queues=self.setup.queues, call=self.call)
        options += f" -n -l -M prepared -f script -T {seconds + TIMEOUT:.0f} -c {PRODUCERS}"
        with self.database.connect() as conn, tempfile.TemporaryDirectory() as folder:
            Path(folder, "script").write_text(script)
            with pgbench.started(self.database, options, folder) as process:
                start = time.time()
                if self.setup is README:
                    for statement in PAUSE, RESUME:
                        time.sleep(seconds / 3)
                        conn.execute(statement.encode())
                time.sleep(max(0, start + seconds - time.time()))
                pgbench.stop(process, script)
            if self.setup.drains:
                wait_until(conn, "select not exists (select from pgq_sql.job)", 0.1)
            [log] = Path(folder).glob("pgbench_log.*")
            return [
                int(line[2]) / 1000
                for line in map(str.split, log.read_text().splitlines())
                if WARM_UP <= int(line[4]) + int(line[5]) / 1e6 - start < seconds
            ]


def measure(setup: Setup, commit_ms: int, _: Server, scale: float) -> Round:
    """Return the figures of a set-up, with those of its control."""
    if setup is PEER and PROCRASTINATE not in available():
        return {}
    with _database(setup, commit_ms) as database:
        if setup is PEER:
            application = Application(setup, database, DEFER, scale)
            return application.measure(PEER.name, SHORT)
        call = f"pgq_sql.enqueue('q' || :queue, {PAYLOAD}{setup.job_options})"
        application = Application(setup, database, call, scale)
        with _workers(setup, database), database.connect() as conn:
            if setup is README:
                # A worker reports before its child processes have imported the application.
                application.run(SHORTEST)
            # The control comes first, because contention makes the workers poll for a while.
            figures = application.measure(CONTROL, SHORT)
            conn.execute(_for_each_queue(setup, "alter_queue", "notify => true").encode())
            figures |= application.measure(DEFAULT.name, LONG)
        if setup is README:
            verify_receipts(database)
        return figures


def verify_receipts(database: Server) -> None:
    """Raise an error unless the job of each order had one effect, in its first attempt."""
    with database.connect() as conn:
        [(wrong,)] = conn.execute("select count(*) from orders where (receipts, attempt) <> (1, 1)")
    if wrong:
        raise RuntimeError(f"{wrong} jobs did not run exactly once")


def _for_each_queue(setup: Setup, function: str, options: str) -> str:
    call = f"pgq_sql.{function}('q' || n, {options})"
    return f"select {call} from generate_series(1, {setup.queues}) n;"


def _schema(setup: Setup) -> str:
    if setup is PEER:
        return distribution(PEER.name).locate_file("procrastinate/sql/schema.sql").read_text()
    queues = _for_each_queue(setup, "create_queue", CONTROL + setup.queue_options)
    return (ROOT / "sql/pgq_sql.sql").read_text() + queues + setup.preparation


@contextmanager
def _database(setup: Setup, commit_ms: int) -> Iterator[Server]:
    delays = Delays(0 if setup is STANDBY else commit_ms, ROUND_TRIP_MS)
    with temporary_cluster(delays.settings) as cluster, ExitStack() as stack:
        # The installation is quicker without the delays.
        script = f"set commit_delay = 0; {ORDERS}\n{_schema(setup)}"
        database = Server(cluster.uri, cluster.bindir).create(script)
        if setup is STANDBY:
            stack.enter_context(synchronous_standby(cluster, round_trip_ms=commit_ms))
        yield stack.enter_context(database.behind_relay(delays))


@contextmanager
def _workers(setup: Setup, database: Server) -> Iterator[None]:
    target = f"tasks {FLAGS}" if setup is README else "handlers"
    command = f"pgq_sql worker bench.harness.commits_app:{target}"
    environment = {k: v for k, v in os.environ.items() if not k.upper().startswith(OVERRIDES)}
    environment |= {"PGQ_DSN": database.dsn, "PYTHONPATH": str(ROOT)}
    with ExitStack() as stack, database.connect() as conn:
        workers = [
            stack.enter_context(WorkerCommand.start(command, environment | {"BENCH_QUEUE": queue}))
            for queue in setup.workers
        ]
        reporting = f"select count(distinct worker) = {len(workers)} from pgq_sql.workers"
        wait_until(conn, reporting, 0.1)
        yield
        if any(worker.popen.poll() is not None for worker in workers):
            raise RuntimeError("a worker has exited")


def _row(work: str, figure: str, target: float | None = None) -> Row:
    ours, control = f"{DEFAULT.name}, {figure}", f"{CONTROL}, {figure}"
    is_time = figure != RATE
    return Row(work, ours, control, target, "ms" if is_time else RATE, lower_is_better=is_time)


ROWS = [
    _row("closed loop", RATE, 0.8),
    _row(f"{OFFERED_RATE}/s: median", MEDIAN),
    _row(f"{OFFERED_RATE}/s: p99", P99, 2),
]
SCENARIOS = [
    Scenario(
        setup.scenario_name(commit_ms),
        partial(measure, setup, commit_ms),
        [] if setup is PEER else ROWS,
        long=True,
    )
    for commit_ms in COMMIT_MS
    for setup in SETUPS
    if commit_ms in setup.commit_ms
]
