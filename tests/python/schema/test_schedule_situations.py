"""Which ticks of declared schedules fire during deployments, failures and periods without workers.

Each situation is a list of steps on a test clock. Times are minutes after midnight, and a schedule
ticks every ten minutes unless it says otherwise. `b@20` is a job of definition `b` for minute 20.
tests/python/router/test_move.py has the move to another shard.
"""

import json
from dataclasses import dataclass, replace
from itertools import count

import psycopg
import pytest

from support.install.install_methods import pgq
from support.postgres.sql import scalar

MIDNIGHT = 4102444800
DAY = 24 * 60
_numbers = count()
CLOCK = f"""create or replace function pgq_sql._now() returns timestamptz language sql volatile
    return to_timestamp({MIDNIGHT} + 60 * current_setting('test.minute')::float8)"""
JOBS = f"""select (payload #>> '{{}}') || '@'
      || (extract(epoch from (headers ->> 'tick')::timestamptz)::bigint - {MIDNIGHT}) / 60
    from all_jobs order by headers ->> 'tick', payload"""


def definition(label, name="s", queue="q", cron="*/10 * * * *", **more):
    return json.dumps({"name": name, "queue": queue, "cron": cron, "payload": label, **more})


@dataclass(frozen=True)
class Code:
    """A release of a service, and the options of its workers."""

    schedules: tuple[str, ...]
    serves: str = "q"
    """One letter per queue."""
    queues: str | None = None
    """The queues in the code, if the worker serves only some of them."""
    application: str | None = None
    every: str = "10 seconds"


def code(*schedules, **options):
    return Code(schedules, **options)


class World:
    """Makes the calls of workers, scripts and pg_cron. Its methods are the steps."""

    def __init__(self, conn):
        self.conn = conn
        self.workers = {}
        self.has_pg_cron = False
        self.outcomes = []
        self.clock(1)

    def clock(self, minute):
        self.conn.execute("select set_config('test.minute', %s, false)", [str(minute)])

    def start(self, worker, release):
        with self.conn.transaction():
            self.script(release)
            self.conn.execute(
                "select report_schedules(%s, %s, %s::jsonb[], %s, every => %s)",
                [worker, [*release.serves], [*release.schedules], release.application,
                 release.every],
            )  # fmt: skip
        self.workers[worker] = release
        self._work()

    def refused(self, worker, release):
        with pytest.raises(psycopg.Error) as raised:
            self.start(worker, release)
        assert raised.value.sqlstate == "JQ004"

    def script(self, release):
        rows = self.conn.execute(
            "select outcome from declare_schedules(%s, %s::jsonb[], %s)",
            [
                release.application or "default:app",
                [*release.schedules],
                [*(release.queues or release.serves)],
            ],
        )
        self.outcomes = [outcome for (outcome,) in rows]

    def stop(self, worker):
        self._report(worker, stopped=True)
        del self.workers[worker]

    def kill(self, worker):
        del self.workers[worker]

    def pg_cron(self):
        self.has_pg_cron = True

    def sql(self, call):
        self.conn.execute(f"select {call}")

    def at(self, *minutes):
        """Visit these times. The workers have reported in between, but have not claimed."""
        for minute in minutes:
            self.clock(minute)
            self.conn.execute(
                "update schedule_report set silent_at = greatest(silent_at, _now() + '35 s')"
                " where instance = any (%s)",
                [[*self.workers]],
            )
            for worker in self.workers:
                self._report(worker)
            self._work()

    def outage_until(self, minute):
        """Let the workers reconnect, and claim before any of them reports."""
        self.clock(minute)
        self._work()
        for worker in self.workers:
            self._report(worker)
            self._work()

    def outcome_is(self, *expected):
        assert self.outcomes == [*expected]

    def doctor_finds(self, *expected):
        query = "select array(select finding from _schedule_findings())"
        assert scalar(self.conn, query) == [*expected]

    def _report(self, worker, *, stopped=False):
        release = self.workers[worker]
        call = "select report_schedules(%s, %s, stopped => %s, every => %s)"
        assert scalar(self.conn, call, worker, [*release.serves], stopped, release.every)

    def _work(self):
        if self.workers or self.has_pg_cron:
            self.conn.execute("select _fire_due_schedules(1000)")
        for queue in {queue for release in self.workers.values() for queue in release.serves}:
            self.conn.execute("select ack(job_id, token) from claim(%s, 'w', 100)", [queue])


def step(method):
    return lambda *arguments: [(method, arguments)]


start, refused, stop, kill = map(step, (World.start, World.refused, World.stop, World.kill))
at, outage_until, pg_cron = map(step, (World.at, World.outage_until, World.pg_cron))
script, sql = map(step, (World.script, World.sql))
outcome_is, doctor_finds = map(step, (World.outcome_is, World.doctor_finds))

A, B, NOTHING = code(definition("a")), code(definition("b")), code()
RENAMED = code(definition("r", name="renamed"))
ALL = code(definition("a", misfire="all"))
SKIP = code(definition("a", misfire="skip"))
IN_P = code(definition("p", queue="p"), serves="p")
WITH_P = replace(IN_P, serves="qp")
EARLY, LATE = (code(definition(k, cron=f"{m} * * * *")) for k, m in [("early", 10), ("late", 20)])
CONFLICT, DORMANT = "conflicting schedule", "dormant schedule"


def shop(release):
    return replace(release, application="shop")


def crm(release):
    return replace(release, application="crm")


def rollout(old, new):
    """Only old workers run at minute 10, both at 20, and only new ones at 30."""
    return start("old", old) + at(10) + start("new", new) + at(20) + stop("old") + at(30)


def gap(old, new):
    """No worker runs at minute 20."""
    return start("old", old) + at(10, 19) + stop("old") + at(20, 21) + start("new", new) + at(30)


def rollback(old, new):
    """Only new workers run at minutes 20 and 30, both at 40, and only old ones at 50."""
    deploy = start("old", old) + at(10) + start("new", new) + stop("old") + at(20, 30)
    return deploy + start("restored", old) + at(40) + stop("new") + at(50)


def asleep(release):
    """A worker runs briefly."""
    worker = f"brief {next(_numbers)}"
    return start(worker, release) + stop(worker)


def bursts(release):
    """A worker runs briefly at minutes 1, 35 and 65."""
    first_two = asleep(release) + at(10, 20, 30, 35) + asleep(release)
    return first_two + at(40, 50, 60, 65) + asleep(release)


def canary(*steps):
    """Both definitions have had their first tick, and the later one applies."""
    begin = start("old", EARLY) + at(10, 21) + start("canary", LATE)
    return begin + [one for part in steps for one in part]


def at_minute(minute):
    return code(definition(f"m{minute}", cron=f"{minute} * * * *"))


# fmt: off
SITUATIONS = {
    "rolling change": (rollout(A, B), "a@10 b@20 b@30"),
    "rolling change, an old worker restarts": (
        start("old", A) + start("new", B) + stop("old") + start("restarted", A)
        + outcome_is("superseded") + at(10),
        "b@10"),
    "rolling addition": (rollout(NOTHING, A), "a@20 a@30"),
    "rolling addition, an old worker restarts": (
        start("new", shop(A)) + start("restarted", shop(NOTHING)) + at(10), "a@10"),
    "rolling removal": (rollout(A, NOTHING) + doctor_finds(DORMANT), "a@10 a@20"),
    "rolling rename repeats the overlap": (rollout(A, RENAMED), "a@10 a@20 r@20 r@30"),

    "gap": (gap(A, A), "a@10 a@20 a@30"),
    "gap, changed": (gap(A, B), "a@10 b@20 b@30"),
    "gap, removed": (gap(A, NOTHING), "a@10"),
    "gap, renamed, loses the tick": (gap(A, RENAMED), "a@10 r@30"),
    "gap after a removal": (
        pg_cron() + rollout(A, NOTHING) + stop("new") + at(40, 50), "a@10 a@20"),

    "kill -9": (start("old", A) + kill("old") + at(10, 12) + start("new", A) + at(20), "a@10 a@20"),
    "kill -9, removed, fires for 35 seconds": (
        start("old", A) + at(9.5) + kill("old") + start("new", NOTHING) + at(10, 20), "a@10"),
    "kill -9, removed, 36 seconds before the tick": (
        start("old", A) + at(9.4) + kill("old") + start("new", NOTHING) + at(10, 20), ""),
    "kill -9 of the new worker": (
        start("old", A) + start("new", B) + at(9.5) + kill("new") + at(10, 20), "b@10 a@20"),

    "removed with its queue, leaves one job": (
        rollout(WITH_P, NOTHING) + at(40, 50), "p@10 p@20 p@30"),
    "removed with its queue, named": (
        rollout(shop(WITH_P), shop(NOTHING)) + at(40, 50), "p@10 p@20"),

    "rollback": (rollback(A, B), "a@10 b@20 b@30 b@40 a@50"),
    "roll forward": (
        rollback(A, B) + start("again", B) + at(60), "a@10 b@20 b@30 b@40 a@50 b@60"),
    "abandoned blue/green": (
        start("blue", A) + start("green", B) + at(10) + stop("green") + at(20), "b@10 a@20"),
    "rollback after days": (
        start("old", A) + start("new", B) + stop("old") + at(3 * DAY) + start("restored", A)
        + stop("new") + at(3 * DAY + 10),
        "b@4320 a@4330"),
    "rollback of an added schedule and queue": (
        rollback(NOTHING, replace(A, serves="qp")), "a@20 a@30 a@40"),
    "rollback of an added schedule and its queue, named": (
        rollback(shop(NOTHING), shop(WITH_P)), "p@20 p@30 p@40"),
    "rollback of a removal": (rollback(A, NOTHING), "a@10 a@30 a@40 a@50"),
    "rollback of a removal, all": (rollback(ALL, NOTHING), "a@10 a@20 a@30 a@40 a@50"),
    "rollback of a removal, skip": (
        start("old", SKIP) + start("new", NOTHING) + stop("old") + at(10, 25)
        + start("restored", SKIP) + at(30),
        "a@30"),
    "rollback of a rename repeats one tick": (
        rollback(A, RENAMED), "a@10 r@20 a@30 r@30 a@40 r@40 a@50"),
    "rollback of a rename, all, repeats every tick": (
        rollback(ALL, RENAMED), "a@10 a@20 r@20 a@30 r@30 a@40 r@40 a@50"),

    "canary stays": (
        canary(at(70, 80), doctor_finds(), at(81), doctor_finds(CONFLICT)), "early@10 late@80"),
    "canary restarts across its tick": (
        canary(at(80, 139), stop("canary"), at(140, 141), start("again", LATE)),
        "early@10 late@80 late@140"),
    "canary restarts across the old tick, and repeats it": (
        canary(at(69), stop("canary"), at(70, 71), start("again", LATE), at(80)),
        "early@10 early@70 late@80"),
    "canary, outage across its tick": (canary(at(79), outage_until(82)), "early@10 late@80"),
    "random minute at each start, loses the second hour and repeats the third": (
        start("1", at_minute(50)) + at(50, 90) + start("2", at_minute(10)) + stop("1")
        + at(110, 130) + start("3", at_minute(40)) + stop("2") + at(160),
        "m50@50 m10@130 m40@160"),

    "two named services, the second is refused": (
        start("shop", shop(A)) + refused("crm", crm(IN_P)) + at(10) + doctor_finds(), "a@10"),
    "two named services on one queue": (
        start("shop", shop(A)) + refused("crm", crm(B)) + at(10), "a@10"),
    "two named services with one definition": (
        start("shop", shop(A)) + start("crm", crm(A)) + at(10) + stop("shop") + at(20)
        + doctor_finds(),
        "a@10 a@20"),
    "two named services, the first takes it back": (
        asleep(shop(A)) + start("crm", crm(IN_P)) + outcome_is("taken over") + at(10)
        + doctor_finds(CONFLICT) + start("shop", shop(A)) + outcome_is("conflict") + at(20)
        + doctor_finds(CONFLICT) + refused("crm 2", crm(IN_P)) + stop("crm") + doctor_finds(),
        "p@10 a@20"),
    "two named services, the first had let it become dormant": (
        asleep(shop(A)) + start("shop", shop(NOTHING)) + start("crm", crm(IN_P)) + doctor_finds()
        + refused("restored", shop(A)) + at(10),
        "p@10"),
    "two unnamed services, the second waits": (
        start("first", A) + start("second", IN_P) + outcome_is("conflict") + at(10)
        + doctor_finds(CONFLICT) + start("first 2", A) + stop("first") + at(20) + stop("first 2")
        + at(30) + doctor_finds(),
        "a@10 a@20 p@30"),
    "two unnamed services, the first changes its definition": (
        start("first", A) + start("second", IN_P) + start("first 2", B) + at(10), "b@10"),
    "an unnamed service waits for a named one": (
        start("first", shop(A)) + start("second", IN_P) + outcome_is("conflict") + at(10)
        + doctor_finds(CONFLICT),
        "a@10"),
    "a named service waits for an unnamed one": (
        start("first", A) + start("second", crm(IN_P)) + outcome_is("conflict") + at(10)
        + doctor_finds(CONFLICT),
        "a@10"),
    "a named service waits for an unnamed one, also after a restart": (
        start("first", A) + start("second", crm(IN_P)) + start("second 2", crm(IN_P)) + at(10),
        "a@10"),
    "a named service waits for an unnamed one, which then gets a name": (
        start("first", A) + start("second", crm(IN_P)) + start("named", shop(B)) + at(10)
        + stop("first") + refused("second 2", crm(IN_P)) + at(20),
        "b@10 b@20"),
    "a release renames its queues": (rollout(A, IN_P) + doctor_finds(), "a@10 a@20 p@30"),
    "a release names its application": (rollout(A, shop(B)) + doctor_finds(), "a@10 b@20 b@30"),
    "a release names its application, and the next removes the queue": (
        rollout(WITH_P, shop(WITH_P)) + start("next", shop(NOTHING)) + stop("new") + at(40),
        "p@10 p@20 p@30"),
    "rollback of a release that named its application": (
        rollback(A, shop(B)) + doctor_finds(), "a@10 b@20 b@30 b@40 a@50"),

    "split by --queue, changed": (
        start("q", replace(A, queues="qp")) + start("p", replace(A, serves="p", queues="qp"))
        + at(10) + start("new p", replace(B, serves="p", queues="qp")) + stop("p") + at(20)
        + doctor_finds(),
        "a@10 b@20"),
    "split by --queue, removed while the other half sleeps": (
        rollout(replace(A, serves="p", queues="qp"), code(serves="p")) + doctor_finds(DORMANT),
        "a@10 a@20"),

    "zero workers, pg_cron": (
        pg_cron() + asleep(A) + at(10) + asleep(A) + at(20) + doctor_finds(), "a@10 a@20"),
    "zero workers, no sweeper": (
        asleep(A) + at(10) + asleep(A) + at(20) + asleep(A), "a@10 a@20"),
    "zero workers for longer than dormancy lasts": (
        pg_cron() + asleep(code(definition("a", cron="@monthly"))) + at(30.5 * DAY, 31 * DAY),
        "a@44640"),
    "zero workers, removed": (pg_cron() + asleep(A) + asleep(NOTHING) + at(10, 20), ""),
    "zero workers, all, one waiting job": (pg_cron() + asleep(ALL) + at(25, 30, 40), "a@10"),
    "zero workers, all, the held ticks fire when a worker returns": (
        pg_cron() + asleep(ALL) + at(10, 20, 30, 31) + start("w", ALL), "a@10 a@20 a@30"),
    "zero workers, a job that awaits its retry holds nothing back": (
        pg_cron() + asleep(A) + at(10)
        + sql("retry(job_id, token, delay => '1 day') from claim('q', 'w')") + at(20, 30),
        "a@10 a@20"),
    "an old burst worker runs last": (
        asleep(A) + asleep(NOTHING) + doctor_finds(DORMANT) + at(9) + start("w", A) + at(10),
        "a@10"),

    "a sleeping service schedules for the queue of another": (
        start("other", NOTHING) + asleep(replace(A, serves="p", queues="qp")) + at(10, 20),
        "a@10 a@20"),
    "a sleeping service shares the queue, and is dormant": (
        start("other", NOTHING) + asleep(replace(A, serves="qp")) + at(10, 20)
        + doctor_finds(DORMANT),
        ""),
    "a sleeping service shares the queue, named": (
        start("other", NOTHING) + asleep(shop(A)) + at(10, 20), "a@10 a@20"),
    "removed while the application is renamed, fires until unschedule": (
        rollout(shop(A), crm(NOTHING)) + sql("unschedule('s')") + at(40), "a@10 a@20 a@30"),

    "bursts": (bursts(A), "a@30 a@60"),
    "bursts, all": (bursts(ALL), "a@10 a@20 a@30 a@40 a@50 a@60"),
    "bursts, skip": (bursts(SKIP), ""),
    "bursts with pg_cron": (pg_cron() + bursts(A), "a@10 a@30 a@40 a@60"),
    "bursts with pg_cron, all": (pg_cron() + bursts(ALL), "a@10 a@20 a@30 a@40 a@50 a@60"),
    "bursts with pg_cron, skip": (pg_cron() + bursts(SKIP), "a@10 a@40"),

    "outage": (
        start("w", A) + start("other", NOTHING) + outage_until(35) + at(40), "a@30 a@40"),
    "outage, all, another worker of the queue reports first": (
        start("w", ALL) + start("other", NOTHING) + kill("w") + outage_until(35)
        + start("w", ALL) + at(40),
        "a@10 a@20 a@30 a@40"),
    "outage after a removal": (rollout(A, NOTHING) + outage_until(55), "a@10 a@20"),
    "reports off, killed, removed, fires for 3.5 polls": (
        start("old", replace(A, every="10 minutes")) + kill("old") + start("new", NOTHING)
        + at(10, 20, 30, 40, 50),
        "a@10 a@20 a@30"),

    "a pause outlasts a rollout and a rollback": (
        start("first", A) + sql("pause_schedule('s')") + stop("first") + rollback(A, B)
        + sql("resume_schedule('s')") + at(60),
        "a@60"),
    "a pause outlasts dormancy": (
        asleep(A) + sql("pause_schedule('s')") + start("new", NOTHING) + at(31 * DAY)
        + sql("sweep()") + start("restored", A) + at(31 * DAY + 10),
        ""),
    "a script without workers, the last call wins": (
        pg_cron() + script(shop(A)) + at(10) + script(shop(B)) + at(20) + script(shop(A)) + at(30),
        "a@10 b@20 a@30"),
    "a script's schedule fires beside workers": (
        script(shop(A)) + start("w", shop(NOTHING)) + at(10, 20), "a@10 a@20"),
    "a script changes nothing that workers declare": (
        start("w", A) + script(B) + outcome_is("deferred") + at(10), "a@10"),
    "a script repeats what workers declare, and they remove it": (
        start("old", A) + script(A) + start("new", NOTHING) + stop("old") + at(10), ""),
    "a worker declares a script's schedule, and removes it": (
        script(A) + rollout(A, NOTHING), "a@10 a@20"),
    "Django projects have no name": (
        start("first", replace(A, application="django"))
        + start("second", replace(IN_P, application="django")) + outcome_is("conflict") + at(10),
        "a@10"),
}
# fmt: on


@pytest.mark.parametrize("situation", SITUATIONS)
def test_the_ticks_that_fire(opened, situation):
    steps, expected = SITUATIONS[situation]
    conn = opened.fresh().conn
    with conn.transaction(force_rollback=True):
        conn.execute(CLOCK)
        world = World(conn)
        conn.execute(
            "select create_queue(q, keep_done => '60 days') from unnest('{q,p}'::text[]) q"
        )
        for method, arguments in steps:
            method(world, *arguments)
        assert " ".join(job for (job,) in conn.execute(JOBS)) == expected


APP = """
from pgq_sql import Client
from pgq_sql.tasks import Tasks

tasks = Tasks(Client())
report = tasks.task("report", queue="q")(lambda: None)
tasks.schedule(report.prepare(), name="s", cron="@daily")
"""


def test_pgq_migrate_declares_no_schedule(database, conn, tmp_path):
    (tmp_path / "scheduling_app.py").write_text(APP)
    pgq(database, "migrate", "scheduling_app:tasks", cwd=tmp_path)
    assert scalar(conn, "select array(select queue from pgq_sql.queues)") == ["q"]
    assert scalar(conn, "select count(*) from pgq_sql.schedules") == 0
