"""Six sessions grow, work on and break trees at random, in groups too; in the end all have ended.

No deadlock, nobody who waits for a job that is gone, and nothing left in table link.
"""

from __future__ import annotations

import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg
import pytest

from harness.races.interleaving import staged

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from harness.races.interleaving import Stage
    from support.servers import Connection, Server

SECONDS = 4.0
THREADS = 6
SEED = 9

DOCUMENTED = {
    "JQ003",  # a job has ended that is to be a parent, to be depended on, or to be redriven
    "JQ004",  # a job is to depend on a younger tree
}
TREE = """
{"queue": "q", "payload": "root", "children": [
  {"payload": "a", "children": [{"payload": "b"}, {"payload": "c", "queue": "r"}]},
  {"payload": "d", "group_key": "g"}]}
"""


@pytest.fixture
def stage(server: Server, template: str) -> Iterator[Stage]:
    with staged(server, template) as stage:
        stage.fresh(
            "create_queue('q', visibility_timeout => '250 ms', retry_delay => '0')",
            "create_queue('r', retry_delay => '0', max_attempts => 2, keep_done => '1 day')",
        )
        yield stage


class Actor:
    """Calls at random, each in a transaction of its own, of which some are rolled back."""

    def __init__(self, conn: Connection, number: int) -> None:
        self.random = random.Random(SEED * 100 + number)
        self.conn = conn
        self.leases: list[tuple[object, object]] = []
        self.calls: Counter[str] = Counter()
        self.errors: Counter[str] = Counter()

    def run(self, until: float) -> None:
        weights: dict[Callable[[], None], float] = {
            self.tree: 2,
            self.child: 8,
            self.depend: 4,
            self.claim: 14,
            self.settle: 16,
            self.cancel: 1,
            self.cancel_tree: 0.5,
            self.hold: 2,
            self.go_on: 3,
            self.redrive: 2,
            self.sweep: 1,
            self.purge: 0.1,
        }
        while time.monotonic() < until:
            (act,) = self.random.choices([*weights], [*weights.values()])
            self.calls[act.__name__] += 1
            try:
                with self.conn.transaction(force_rollback=self.random.random() < 0.05):
                    act()
            except psycopg.Error as error:
                told = error.diag
                known = error.sqlstate in DOCUMENTED
                where = "" if known else f": {told.message_detail}\n{told.context}"
                self.errors[f"{error.sqlstate}{where}"] += 1

    def rows(self, query: str, *params: object) -> list[tuple[object, ...]]:
        return self.conn.execute(f"select {query}".encode(), params).fetchall()

    def job(self) -> int:
        """An id, mostly of a job of lately."""
        ((latest,),) = self.rows("last_value from job_id_seq")
        assert isinstance(latest, int)
        return max(1, latest - int(self.random.expovariate(1 / 20)))

    def place(self) -> str:
        queue = self.random.choice("qr")
        group = self.random.choice(["null", "null", "'g'", "'h'"])
        return f"'{queue}', group_key => {group}"

    def tree(self) -> None:
        self.rows("enqueue_tree(%s)", TREE)

    def child(self) -> None:
        self.rows(f"enqueue({self.place()}, parent_id => %s)", self.job())

    def depend(self) -> None:
        on_dead = self.random.choice(["run", "cancel", "hold"])
        ids = [self.job() for _ in range(self.random.randint(1, 3))]
        self.rows(f"enqueue({self.place()}, depends_on => %s, on_dead => '{on_dead}')", ids)

    def claim(self) -> None:
        n = self.random.randint(1, 4)
        queue = self.random.choice("qr")
        self.leases += self.rows("job_id, token from claim(%s, 'w', %s)", queue, n)  # type: ignore[arg-type]

    def settle(self) -> None:
        chosen = self.random.sample(self.leases, min(len(self.leases), 3))
        self.leases = [lease for lease in self.leases if lease not in chosen]
        how = self.random.choice(["ack", "ack", "ack", "ack", "retry", "release", "dead_letter"])
        self.rows(
            f"{how}_many(%s::bigint[], %s::bigint[])",
            [job_id for job_id, _ in chosen],
            [token for _, token in chosen],
        )

    def cancel(self) -> None:
        self.rows("cancel(%s, cascade => %s)", self.job(), self.random.random() < 0.5)

    def cancel_tree(self) -> None:
        self.rows("cancel_tree(%s)", self.job())

    def hold(self) -> None:
        self.rows(self.random.choice(["suspend(%s)", "pause_children(%s)"]), self.job())

    def go_on(self) -> None:
        self.rows(self.random.choice(["resume(%s)", "resume_children(%s)"]), self.job())

    def redrive(self) -> None:
        if self.random.random() < 0.5:
            self.rows("redrive(queue => %s, n => 3)", self.random.choice("qr"))
        else:
            ids = self.rows("job_id from dead_jobs order by random() limit 1")
            self.rows("redrive(%s::bigint[])", [job_id for (job_id,) in ids])

    def sweep(self) -> None:
        self.rows("sweep()")

    def purge(self) -> None:
        self.rows("purge_queue('r')")


def test_every_tree_comes_to_an_end(stage: Stage) -> None:
    actors = [Actor(stage.session(), number) for number in range(THREADS)]
    until = time.monotonic() + SECONDS
    with ThreadPoolExecutor(THREADS) as executor:
        for running in [executor.submit(actor.run, until) for actor in actors]:
            running.result(SECONDS + 60)

    errors: Counter[str] = sum((actor.errors for actor in actors), Counter())
    assert errors.keys() <= DOCUMENTED, errors
    calls: Counter[str] = sum((actor.calls for actor in actors), Counter())
    assert len(calls) == 12, calls

    # An hour later all leases are over. Whatever is ready is done, until nothing is; what is held
    # goes on then.
    stage.say("set_config('test.ahead', '1 hour', false)")
    stranded = 0
    while stage.say("count(*) from jobs"):
        found = stage.say("count from sweep() where task = 'stranded'")
        assert isinstance(found, int)
        stranded += found
        if stage.say("count(*) from pop('q', 100)") or stage.say("count(*) from pop('r', 100)"):
            continue
        if not stage.say("count(resume(job_id)) from jobs where state = 'suspended'"):
            break
    left = stage.conn.execute(
        "select job_id, state, waits_for, parent_id, group_key from jobs order by 1 limit 20"
    ).fetchall()
    assert left == []
    # Hardly any: only where a transaction was rolled back that others had passed by.
    assert stranded < 5
    stage.say("discard_dead(queue => 'q')", "discard_dead(queue => 'r')", "sweep()", "sweep()")
    assert stage.say("count(*) from link") == 0
