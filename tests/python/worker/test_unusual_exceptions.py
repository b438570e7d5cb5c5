"""Whatever a handler raises, its job ends as it should, and the worker works on."""

from contextlib import suppress
from datetime import timedelta

from support import unusual_raisers
from support.proxied_worker import PATIENCE, Work, at_work, both
from support.servers import wait_until
from support.unusual_exceptions import HOUR

CASES = unusual_raisers.ALL

LIMIT = 4000
"""Characters that are kept of an error."""

QUEUE_OPTIONS = {"retry_delay": HOUR, "visibility_timeout": timedelta(minutes=5)}

ORDINARY = "an ordinary job"

ENDS = """
select payload #>> '{}', last_error,
  case when state = 'running' then 'running' when attempt = 0 then 'release' else 'retry' end
from pgq_sql.jobs
union all select payload #>> '{}', error, 'dead_letter' from pgq_sql.dead_jobs"""

# What runs, or will run again at once.
SOON = """
select from pgq_sql.jobs where state = 'running' or run_at < clock_timestamp() + interval '1 min'"""


class Acts(Work):
    """Does what the case says that the payload names; once, if it is run again."""

    def __init__(self):
        super().__init__(act=self.do)
        self.done = set()

    def do(self, job):
        if job.payload == ORDINARY or job.payload in self.done:
            return None
        self.done.add(job.payload)
        return CASES[job.payload].act()


def judge(client, conn, kind, names, patience=PATIENCE):
    """Run these cases through a worker; the answer is what is wrong with the ends of the jobs."""
    client.enqueue_many("q", list(names))
    work = Acts()
    wrong = []

    def ended():
        soon = conn.execute(SOON).rowcount
        return not soon and work.done >= set(names)

    with at_work(
        kind, conn.info.dsn, work, concurrency=4, drain_timeout=timedelta(seconds=0.1)
    ) as worker:
        with suppress(AssertionError):
            wait_until(ended, patience)
        ends = {str(name): (str(text or ""), verb) for name, text, verb in conn.execute(ENDS)}
        acked = worker.report.acked
        client.enqueue("q", ORDINARY, priority=1)
        with suppress(AssertionError):
            wait_until(lambda: worker.report.acked > acked, patience)
        if worker.report.acked == acked:
            wrong.append("the worker is dead")
    if (worker.report.lost, worker.report.left) != (0, 0):
        wrong.append(str(worker.report))
    for name in names:
        case = CASES[name]
        # What comes back at once has run again, and is done.
        text, verb = ends.get(name, ("", "any"))
        if verb != case.ends and (verb == "running" or "any" not in (verb, case.ends)):
            wrong.append(f"{name}: {verb}")
        if len(text) > LIMIT:
            wrong.append(f"{name}: {len(text)} characters")
        wrong += [
            f"{name}: {expected_text!r} not in {text[:80]!r}"
            for expected_text in case.expected_text
            if expected_text not in text
        ]
    return wrong


def test_there_are_enough():
    assert len(CASES) >= 200


@both
def test_all(client, conn, kind):
    assert judge(client, conn, kind, list(CASES)) == []
