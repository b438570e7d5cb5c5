"""Six sessions build, run, cancel, replay and restore job trees at random, some of them in groups.

No call may deadlock, a replayed job must keep its id, every job must finish, and the table `link`
must end up empty.
"""

import json
from contextlib import closing

import pytest

from harness.load.actors import columns
from harness.load.random_calls import RandomCaller, run_callers
from harness.races.interleaving import Stage, install_clock

pytestmark = pytest.mark.lab

EXPECTED_ERRORS = {
    "JQ003",  # the parent, dependency or dead job no longer exists
    "JQ004",  # the dependency could create a cycle
}
TREE = """
{"queue": "q", "payload": "root", "children": [
  {"payload": "a", "children": [{"payload": "b"}, {"payload": "c", "queue": "r"}]},
  {"payload": "d", "group_key": "g"}]}
"""


WEIGHTS = {
    "tree": 2,
    "child": 8,
    "depend": 4,
    "claim": 14,
    "settle": 16,
    "cancel": 1,
    "cancel_tree": 0.5,
    "suspend": 2,
    "resume": 3,
    "redrive": 2,
    "replay": 2,
    "restore": 2,
    "resume_pipelines": 2,
    "sweep": 1,
    "purge": 0.1,
}


@pytest.fixture
def stage(database):
    install_clock(database)
    with closing(Stage(database)) as stage:
        stage.fresh(
            "create_queue('q', visibility_timeout => '250 ms', retry_delay => '0')",
            "create_queue('r', retry_delay => '0', max_attempts => 2, keep_done => '1 day')",
            "create_queue('letters')",
            "alter_queue('q', dead_letter_queue => 'letters')",
        )
        yield stage


class Actor(RandomCaller):
    def __init__(self):
        super().__init__(WEIGHTS, EXPECTED_ERRORS)
        self.leases = []

    def destination(self):
        queue = self.random.choice("qr")
        group = self.random.choice(["null", "null", "'g'", "'h'"])
        return f"'{queue}', group_key => {group}"

    def tree(self):
        self.select("enqueue_tree(%s)", TREE)

    def child(self):
        self.select(f"enqueue({self.destination()}, parent_id => %s)", self.recent_job())

    def depend(self):
        on_dead = self.random.choice(["run", "cancel", "hold"])
        ids = [self.recent_job() for _ in range(self.random.randint(1, 3))]
        self.select(f"enqueue({self.destination()}, depends_on => %s, on_dead => '{on_dead}')", ids)

    def claim(self):
        n = self.random.randint(1, 4)
        queue = self.random.choice("qr")
        self.leases += self.select("job_id, token from claim(%s, 'w', %s)", queue, n)

    def settle(self):
        chosen = self.random.sample(self.leases, min(len(self.leases), 3))
        self.leases = [lease for lease in self.leases if lease not in chosen]
        function = self.random.choice(
            ["ack", "ack", "ack", "ack", "retry", "release", "dead_letter"]
        )
        self.select(f"{function}_many(%s::bigint[], %s::bigint[])", *columns(chosen))

    def cancel(self):
        self.select("cancel(%s, cascade => %s)", self.recent_job(), self.random.random() < 0.5)

    def cancel_tree(self):
        self.select("cancel_tree(%s)", self.recent_job())

    def suspend(self):
        self.select(self.random.choice(["suspend(%s)", "pause_children(%s)"]), self.recent_job())

    def resume(self):
        self.select(self.random.choice(["resume(%s)", "resume_children(%s)"]), self.recent_job())

    def redrive(self):
        if self.random.random() < 0.5:
            self.select("redrive(queue => %s, n => 3)", self.random.choice("qr"))
        else:
            ids = self.select("job_id from dead_jobs order by random() limit 1")
            self.select("redrive(%s::bigint[])", [job_id for (job_id,) in ids])

    def replay(self):
        query = "job_id, (payload -> 'job_id')::bigint from jobs where queue = 'letters'"
        old_ids = dict(self.select(query))
        for letter_id, job_id in self.select("letter_id, job_id from redrive_queue('letters', 3)"):
            assert job_id == old_ids.get(letter_id, job_id)

    def restore(self):
        self.select(
            "restore_job(job_id) from ("
            " select job_id from done_jobs where outcome = 'cancelled' order by random() limit 1) c"
        )

    def resume_pipelines(self):
        action, queue = self.random.choice([("redrive", "r"), ("replay", "letters")])
        selection = json.dumps({"queue": queue})
        self.select("change_jobs(%s, %s, n => 3, cascade => true)", action, selection)

    def sweep(self):
        self.select("sweep()")

    def purge(self):
        self.select("purge_queue('r')")


def test_every_tree_finishes(stage, pool):
    run_callers(pool, [Actor() for _ in range(6)], seconds=4)

    # Advance the clock past every lease. Then complete the ready jobs, and resume the suspended
    # ones whenever none is ready.
    stage.select("set_config('test.ahead', '1 hour', false)")
    stranded = 0
    while stage.select("count(*) from jobs"):
        found = stage.select("count from sweep() where task = 'stranded'")
        stranded += found
        stage.select("purge_queue('letters')")
        if stage.select("count(*) from pop('q', 100)") or stage.select(
            "count(*) from pop('r', 100)"
        ):
            continue
        if not stage.select("count(resume(job_id)) from jobs where state = 'suspended'"):
            break
    unfinished = stage.conn.execute(
        "select job_id, state, waits_for, parent_id, group_key from jobs order by 1 limit 20"
    ).fetchall()
    assert unfinished == []
    # A job is stranded only if other sessions skipped it for a transaction that rolled back.
    assert stranded < 5
    stage.select("discard_dead(queue => 'q')", "discard_dead(queue => 'r')")
    # A dependent that was cancelled keeps its links for as long as the history has it.
    stage.select("set_config('test.ahead', '40 days', false)", "sweep()", "sweep()", "sweep()")
    assert stage.select("count(*) from link") == 0
