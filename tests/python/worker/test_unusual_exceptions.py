"""The worker settles the job and keeps running, whatever the handler raises."""

from contextlib import suppress
from datetime import timedelta

from support.postgres.servers import wait_until
from support.worker import unusual_raisers
from support.worker.proxied_worker import WAIT_TIMEOUT, Work, both, running_worker
from support.worker.unusual_exceptions import HOUR

CASES = unusual_raisers.ALL

LIMIT = 4000
"""The maximum length of a stored error."""

QUEUE_OPTIONS = {"retry_delay": HOUR, "visibility_timeout": timedelta(minutes=5)}

ORDINARY = "an ordinary job"

OUTCOMES = """
select payload #>> '{}', last_error,
  case when state = 'running' then 'running' when attempt = 0 then 'release' else 'retry' end
from pgq_sql.jobs
union all select payload #>> '{}', error, 'dead_letter' from pgq_sql.dead_jobs"""

# Jobs that are running or about to run again.
SOON = """
select from pgq_sql.jobs where state = 'running' or run_at < clock_timestamp() + interval '1 min'"""


class CaseHandler(Work):
    """Runs the case that the payload names on the first call, and succeeds afterwards."""

    def __init__(self):
        super().__init__(act=self.do)
        self.done = set()

    def do(self, job):
        if job.payload == ORDINARY or job.payload in self.done:
            return None
        self.done.add(job.payload)
        return CASES[job.payload].act()


def run_cases(client, conn, kind, names, timeout=WAIT_TIMEOUT):
    """Run the cases through a worker and return a description of each mismatch."""
    client.enqueue_many("q", list(names))
    work = CaseHandler()
    problems = []

    def ended():
        soon = conn.execute(SOON).rowcount
        return not soon and work.done >= set(names)

    with running_worker(
        kind, conn.info.dsn, work, concurrency=4, drain_timeout=timedelta(seconds=0.1)
    ) as worker:
        with suppress(AssertionError):
            wait_until(ended, timeout)
        outcomes = {
            str(name): (str(text or ""), verb) for name, text, verb in conn.execute(OUTCOMES)
        }
        acked = worker.report.acked
        client.enqueue("q", ORDINARY, priority=1)
        with suppress(AssertionError):
            wait_until(lambda: worker.report.acked > acked, timeout)
        if worker.report.acked == acked:
            problems.append("the worker is dead")
    if (worker.report.lost, worker.report.left) != (0, 0):
        problems.append(str(worker.report))
    for name in names:
        case = CASES[name]
        # A job that was retried without delay has since been acked and deleted.
        text, verb = outcomes.get(name, ("", "any"))
        if verb != case.verb and (verb == "running" or "any" not in (verb, case.verb)):
            problems.append(f"{name}: {verb}")
        if len(text) > LIMIT:
            problems.append(f"{name}: {len(text)} characters")
        problems += [
            f"{name}: {expected_text!r} not in {text[:80]!r}"
            for expected_text in case.expected_text
            if expected_text not in text
        ]
    return problems


def test_cases_are_registered():
    assert len(CASES) >= 200


@both
def test_every_case_is_settled(client, conn, kind):
    assert run_cases(client, conn, kind, list(CASES)) == []
