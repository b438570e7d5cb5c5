"""The states in which a queue holds back or releases many jobs at once.

Each state is a list of statements that fill the queue "q" with about `{size}` jobs. They run at
second 0 of a stopped clock. Job 1 is running, by default in the group "g0".
"""

from dataclasses import dataclass, field

GROUPS = 60


@dataclass(frozen=True)
class State:
    statements: list[str]
    queue: str = ""
    """Further arguments of create_queue."""
    first_job: str = "group_key => 'g0'"
    """Further arguments of the enqueue of job 1."""
    producer: str | None = None
    """A statement that another session then runs in a transaction."""
    meanwhile: list[str] = field(default_factory=list)
    """The statements that follow while that transaction is open."""
    commits: bool = False
    """Whether that transaction then commits."""
    grows: dict[str, str] = field(default_factory=dict)
    """The calls whose work may grow with the backlog, each with the reason."""
    running: float = 0
    """The share of the jobs that are running. The sweep in a claim reads the entry of each once."""


def jobs(options="", *, queue="q", n="{size}"):
    payloads = f"array_fill('1'::jsonb, array[{n}])"
    return f"select count(*) from enqueue_many('{queue}', {payloads}{options and ', '}{options})"


def in_groups(options="", *, groups=GROUPS, n="{size}"):
    keys = f"group_keys => array(select 'g' || i % {groups} from generate_series(1, {n}) i)"
    return jobs(f"{keys}{options and ', '}{options}", n=n)


def each_group(call, *, groups=GROUPS):
    return f"select count({call}) from generate_series(0, {groups} - 1) i, concat('g', i) key"


def clock(seconds):
    return f"set test.seconds = '{seconds} s'"


PLAIN = "priority => 0"
ROUND_ROBIN = """options => '{{"group_order": "round_robin"}}'"""
FOLLOW_UP = """options => '{{"on_failure": {{"queue": "other"}}}}'"""
EXPIRED = "expires_in => '1 s'"
LATER = "delays => array_fill(interval '5 s', array[{size}])"
CLAIM_ALL = "select count(*) from claim('q', 'w', {size})"
ERRORS = "array_agg(job_id), array_agg(token), array_agg('down'::text)"
FAIL_ALL = (
    f"select count(*) from (select dead_letter_many({ERRORS}) from claim('q', 'w', {{size}})) x"
)
FIRST_OF_GROUPS = f"claim('q', 'w', {GROUPS})"
RETRY_FIRST = f"select count(retry(job_id, token, 'down', '1 day')) from {FIRST_OF_GROUPS}"
KILL_FIRST = f"select count(dead_letter(job_id, token)) from {FIRST_OF_GROUPS}"

# These statements have the result of many claims and acks, which would take much longer.
PARK_ALL = """
    update job set awaited = true where turn = _turn_holds_slot();
    update job set turn = _turn_parked_group(), resume_at = run_at, run_at = 'infinity'
    where turn = _turn_queued()"""
RANK_ALL = "select _record_parked_ranks(array(select id from job))"
UNPARK_ALL = """
    update job set turn = _turn_unparked(), waits_for = null, run_at = _now() where id > 2;
    delete from passed_over"""
RETRY_ALL = """update job set turn = _turn_holds_slot(), attempt = 1, token = 1,
    run_at = _now() + '{}' where id > 1"""
START_ONE_OF_EACH = """update job set turn = _turn_holds_slot(), attempt = 1, token = 1,
    lease_until = _now() + '1 day'
    where id in (select min(id) from job group by group_key) and id > 1"""

ADVANCE_HEADS = "set test.seconds = '0.5 s'; select _advance_heads(id) from queue"
URGENT = "priorities => array_fill(1, array[{size}])"
URGENT_JOB = "select enqueue('q', group_key => 'g0', priority => 9)"
DEPENDENTS = "depends_on => '{{2}}'"
SECOND_JOB = "select enqueue('other'); select claim('other', 'w')"
TRAFFIC = [
    f"{clock(second)}; select enqueue('q'); select claim('q', 'w', 1, '1 day')"
    for second in (5, 6, 7)
]
"""These claims move the head past an open producer."""

CLAIMS = "claim", "claim_group", "pop", "settle_and_claim"
RUNNING = "it reads the running jobs"
OWN_EXPIRED = "it passes the expired jobs of the groups that it continues"
UNCOMMITTED = "it passes the index entries of the uncommitted jobs"


def because(reason, *calls):
    return dict.fromkeys(calls, reason)


STATES = {
    "ready jobs": State([jobs()], first_job=PLAIN),
    "jobs that fall due together": State([jobs(LATER)], first_job=PLAIN),
    "paused queue": State([in_groups(), "select pause_queue('q')"]),
    "resumed queue": State([in_groups(), "select pause_queue('q'), resume_queue('q')"]),
    "queue at its rate": State([in_groups()], queue="rate_limit => 1, rate_interval => '1 h'"),
    "queue at max_running": State([jobs()], queue="max_running => 1", first_job=PLAIN),
    "new max_running": State(
        [jobs(), "select alter_queue('q', max_running => 1), claim('q', 'w')"], first_job=PLAIN
    ),
    "groups behind retries": State([in_groups(), RETRY_FIRST]),
    "groups behind retries, parked": State([in_groups(), RETRY_FIRST, PARK_ALL]),
    "groups behind retries, round robin": State([in_groups(), RETRY_FIRST], queue=ROUND_ROBIN),
    "groups behind dead jobs": State([in_groups(), KILL_FIRST], queue="dead_group => 'block'"),
    "one group": State([in_groups(groups=1)]),
    "many full groups": State(
        [in_groups(groups="({size} / 2)"), START_ONE_OF_EACH, ADVANCE_HEADS],
        grows=because(RUNNING, "report_worker", "sweep") | because(f"{RUNNING} to sweep", *CLAIMS),
    ),
    "many retrying groups, round robin": State(
        [in_groups(groups="{size}"), "select claim('q', 'w')", RETRY_ALL.format("1 day")],
        queue=ROUND_ROBIN,
        grows=because(
            "its search for expired leases passes the retries' index entries", "sweep", *CLAIMS
        ),
    ),
    "paused groups": State([in_groups(), each_group("pause_group('q', key)")]),
    "paused group with due retries": State(
        [in_groups(groups=1), RETRY_ALL.format("1 s"), "select pause_group('q', 'g0')"],
        queue="group_limit => unlimited()",
    ),
    "groups at their rate": State(
        [in_groups(groups=5)],
        queue="""group_limit => 5,
            options => '{{"group_rate_limit": 1, "group_rate_interval": "1 h"}}'""",
    ),
    "urgent job of a full tenant": State(
        [in_groups(groups=1), "select claim('q', 'w', 1, '1 day')", PARK_ALL, URGENT_JOB],
        queue="group_limit => 2",
    ),
    "urgent backlog of a full tenant": State(
        [in_groups(URGENT, groups=1), "select claim('q', 'w', 1, '1 day')"],
        queue="group_limit => 2",
    ),
    "urgent backlog of a full tenant, parked, round robin": State(
        [
            in_groups(URGENT, groups=1),
            "select claim('q', 'w', 1, '1 day')",
            PARK_ALL,
            RANK_ALL,
            URGENT_JOB,
        ],
        queue=f"group_limit => 2, {ROUND_ROBIN}",
    ),
    "cancelled urgent backlog of a tenant": State(
        [
            in_groups(URGENT, groups=1),
            "select claim('q', 'w', 1, '1 day')",
            in_groups(groups=1, n=100),
            PARK_ALL,
            RANK_ALL,
            "delete from job where id between 3 and {size}",
        ],
        queue="group_limit => 2",
    ),
    "urgent job of a tenant at its rate": State(
        [in_groups(URGENT, groups=1), PARK_ALL, RANK_ALL, URGENT_JOB],
        queue="""group_limit => 5,
            options => '{{"group_rate_limit": 1, "group_rate_interval": "1 h"}}'""",
    ),
    "raised group_limit": State(
        [
            in_groups(groups=2),
            RETRY_FIRST,
            PARK_ALL,
            "select alter_queue('q', group_limit => 10000)",
        ]
    ),
    "raised group_limit, one group": State(
        [in_groups(groups=1), PARK_ALL, "select alter_queue('q', group_limit => 10000)"]
    ),
    "raised group_limit, many groups": State(
        [
            in_groups(groups="({size} / 2)"),
            START_ONE_OF_EACH,
            PARK_ALL,
            # The claims that start and park the jobs would also move the head past them.
            clock(1),
            "select _advance_heads(id) from queue where name = 'q'",
            "select alter_queue('q', group_limit => 2)",
            # A claim counts up to 10,000 of these rows, so both sizes need more.
            "insert into passed_over select p.* from passed_over p, generate_series(1, 5)",
        ],
        grows=because(RUNNING, "report_worker", "sweep"),
        running=0.5,
    ),
    "expired jobs": State([jobs(f"{EXPIRED}, {FOLLOW_UP}"), jobs(n=100)], first_job=PLAIN),
    "expired jobs behind a ready one": State(
        [jobs(n=1), jobs(EXPIRED), jobs(n=100)],
        first_job=PLAIN,
        grows=because("it passes them until the head has moved, within 50 ms", *CLAIMS),
    ),
    "expired jobs in groups": State(
        [in_groups(EXPIRED), in_groups(n=100)], grows=because(OWN_EXPIRED, "claim_group")
    ),
    "expired jobs in groups, parked": State(
        [in_groups(EXPIRED), PARK_ALL], grows=because(OWN_EXPIRED, "ack", "dead_letter", "sweep")
    ),
    "expired jobs of another queue": State([jobs(EXPIRED, queue="other"), jobs(n=100)]),
    "expired leases": State(
        [jobs(), CLAIM_ALL, ADVANCE_HEADS], queue="visibility_timeout => '1 s'", first_job=PLAIN
    ),
    "dead jobs past keep_dead": State(
        [jobs(), FAIL_ALL], queue="keep_dead => '1 s'", first_job=PLAIN
    ),
    "due side rows": State(
        [
            jobs(FOLLOW_UP),
            "delete from job where id > 1",
            "update failure_hook set sweep_at = _now()",
        ],
        first_job=PLAIN,
    ),
    "dependents of the running job": State(
        [jobs("depends_on => '{{1}}'")],
        first_job=PLAIN,
        grows=because("it reads the dependents of the job that it names", "ack", "dead_letter"),
    ),
    "dependents of a done job": State(
        [SECOND_JOB, jobs(DEPENDENTS), "select ack(2, 1)"], first_job=PLAIN
    ),
    "cancelled dependents of a done job": State(
        [SECOND_JOB, jobs(DEPENDENTS), "select ack(2, 1)", "delete from job where id > 2"],
        first_job=PLAIN,
    ),
    "dependents of a dead job": State(
        [SECOND_JOB, jobs(DEPENDENTS), "select dead_letter(2, 1)", UNPARK_ALL],
        first_job=PLAIN,
        grows=because("it passes the dependents, to take the plain jobs behind them", *CLAIMS),
    ),
    "dependents of a dead job, in groups": State(
        [SECOND_JOB, in_groups(DEPENDENTS), "select dead_letter(2, 1)", UNPARK_ALL],
        queue=f"group_limit => 20, {ROUND_ROBIN}",
    ),
    "dependents in a full group": State(
        [SECOND_JOB, in_groups(DEPENDENTS, groups=1), "select ack(2, 1)", UNPARK_ALL]
    ),
    "children of the running job": State(
        [jobs("parent_id => 1")],
        first_job=PLAIN,
        grows=because(
            "it reads or ends the children of the job that it names", "ack", "dead_letter"
        ),
    ),
    "children of a waiting job": State(
        ["select enqueue('q')", jobs("parent_id => 2")], first_job=PLAIN
    ),
    "open enqueue, idle queue": State(
        [],
        first_job=PLAIN,
        producer=jobs(),
        grows=because(UNCOMMITTED, "claim_delay_ms", "report_worker", "sweep", *CLAIMS),
    ),
    "open redrive, busy queue": State(
        [jobs(), FAIL_ALL],
        first_job=PLAIN,
        producer="select count(*) from redrive(array(select id from dead_job))",
        meanwhile=TRAFFIC,
        # The sweep in a claim pauses for twenty times its duration.
        grows=because(f"{UNCOMMITTED} when it sweeps", "report_worker", "sweep", *CLAIMS),
    ),
    "enqueue that has just committed": State(
        [], first_job=PLAIN, producer=jobs(), meanwhile=TRAFFIC, commits=True
    ),
}
