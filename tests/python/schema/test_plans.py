"""The functions use bounded index scans regardless of table size and statistics.

A queue table can be empty when it is analysed and huge a minute later, while cached plans remain.
Each case therefore runs in a session that cached its plans before the load and in a new session.
Autovacuum is off, because new statistics would hide a bad plan. The clock advances by a fixed time
for each call, so the same leases expire and the same sweeps are due on a machine of any speed.
"""

import pytest
from psycopg.types.json import Jsonb

from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, redefine
from support.schema.plans import PlanRecorder
from support.schema.schema_lint import INLINED

pytestmark = pytest.mark.alone

LOAD = 100_000
SMALL_LOAD = 20_000
MAX_PAGES = 600
"""The limit per call. A table of LOAD jobs has about 6,000 pages."""

MAX_ROWS = 500
"""The limit per scan. It allows for sweeps, which read the jobs that the tests leave running."""

# A call that finds no dead job reads the queue's latest job, which may be a dead letter.
LATEST_JOB = {"job_claim": ("(lane_id = ", "(run_at >= ")}
# Wider index ranges that a call may read, such as one queue's jobs or a page of ids.
EXTRA_BOUNDS = {
    "discard_dead of a queue": {"dead_job_dead_at": ("(queue_id = ",), **LATEST_JOB},
    # This index holds only dead jobs that block a group. Claims check whether one exists.
    "blocked_groups": {"dead_job_blocks": ("(queue_id = ",)},
    "claim from groups": {"dead_job_blocks": ("(queue_id = ",)},
    "claim from groups again": {"dead_job_blocks": ("(queue_id = ",)},
    "claim from a group beside trees": {"dead_job_blocks": ("(queue_id = ",)},
    "claim of children": {"dead_job_blocks": ("(queue_id = ",)},
    "doctor": {
        "lane_id": (),
        # It looks for a recent claim among the watermarks of a queue whose jobs are late.
        "mark_pkey": ("(lane_id >= ", "(lane_id <= "),
        "job_claim": ("(lane_id = ", "(run_at "),
        "dead_job_blocks": ("(queue_id = ",),
        # It counts the jobs of a blocked group in all their states.
        "job_line": ("((lane_id >> 16) = ", "(group_key = "),
        # It looks for parents in a wait among the slot holders of a queue.
        "job_place": ("((lane_id >> 16) = ",),
        "dead_job_dead_at": ("(queue_id = ",),
    },
    "drop_queue": {
        "job_claim": ("(lane_id >= ", "(lane_id <= "),
        "lane_id": ("(id >= ", "(id <= "),
        "mark_pkey": ("(lane_id >= ", "(lane_id <= "),
        "dedup_pkey": ("(queue_id = ",),
    },
    "enqueue in a group": {"lane_id": ("(id = ",)},
    "enqueue_tree": {"lane_id": ("(id = ",)},
    "enqueue of a child": {"lane_id": ("(id = ",)},
    "enqueue with depends_on": {"lane_id": ("(id = ",)},
    "replace of a job that runs": {"lane_id": ("(id = ",)},
    "redrive of a child": {"lane_id": ("(id = ",)},
    "list_jobs": {
        **dict.fromkeys(("job_pkey", "dead_job_pkey", "done_job_pkey"), ("(id ",)),
        **dict.fromkeys(("dead_job_dead_at", "done_job_queue_id_done_at_idx"), ("(queue_id = ",)),
        # The search for the next lane has no other bound, and reads one row.
        "job_claim": (),
    },
    "purge_queue": {"job_claim": ("(lane_id >= ", "(lane_id <= ")},
    "queue_stats": {
        "job_claim": ("(lane_id = ", "(run_at "),
        "dead_job_dead_at": ("(queue_id = ",),
    },
    "redrive": {"lane_id": ("(id = ",)},
    "redrive of a queue": {
        "dead_job_dead_at": ("(queue_id = ",),
        **LATEST_JOB,
        "lane_id": ("(id = ",),
    },
    "redrive with dependents": {"lane_id": ("(id = ",)},
    "reprioritize": {"lane_id": ("(id = ",)},
    "redrive_queue": {"job_claim": ("(lane_id = ", "(run_at <= "), "lane_id": ("(id = ",)},
    # A sweep steps through lanes, queues, groups and parents.
    "sweep": {
        "job_line": ("((lane_id >> 16) = ",),
        "job_place": ("((lane_id >> 16) = ",),
        "link_of": ("(job_id ",),
        "job_claim": ("(lane_id >",),
        "lane_id": ("(id ",),
        "dead_job_dead_at": ("(queue_id ",),
        "dedup_pkey": ("(queue_id ",),
    },
}
ROW_LIMITS = {
    "claim from groups": 5100,
    "claim from groups again": 5100,
    "doctor": 5000,
    "list_jobs": 1000,
    "sweep": 10_100,
}
"""Exceptions to MAX_ROWS. For parking, a grouped claim examines up to 5,000 ready jobs and a sweep
10,000, and both pass running jobs. doctor reads 1,000 jobs per lane, and list_jobs reads a page of
ids."""
PAGE_LIMITS = {
    # It looks for the remaining side rows of each job in every side table.
    "discard_dead of a queue": 700,
    "claim": 2000,
    "redrive_queue": 1500,
    "claim from groups": 60_000,
    "claim from groups again": 60_000,
    "dead_letter_many in a group": 650,
    "dead_letter_many of an irregular batch": 800,
    "doctor": 9000,
    "list_jobs": 2500,
    "sweep": 60_000,
}
"""Exceptions to MAX_PAGES. A claim may sweep up to 1,000 running jobs. Parking a job writes to each
index. doctor reads the jobs finished since the last vacuum, and catalog pages to verify the
functions, grants and indexes. list_jobs reads every partition. A death touches up to about
60 pages for each job, and a replay about 100."""

SETTLING = ("heartbeat_many", "release_many", "retry_many", "dead_letter_many", "ack_many")
# The initial number of jobs, whether a bulk load follows, and when ANALYZE runs.
CASES = {
    "empty": (0, False, "never"),
    "ten rows": (10, False, "never"),
    "loaded without statistics": (0, True, "never"),
    "loaded beside ten rows": (10, True, "never"),
    "loaded with statistics of an empty table": (0, True, "before"),
    "loaded with statistics of ten rows": (10, True, "before"),
    "loaded with statistics of a drained table": (LOAD, True, "drained"),
    "loaded and analysed": (0, True, "after"),
}


class Session(PlanRecorder):
    """A recorder whose clock starts at `seconds` and advances by 10 ms for each query."""

    def __init__(self, conn, seconds=0):
        super().__init__(conn)
        self.seconds = seconds

    def run(self, query, parameters=()):
        self.seconds += 0.01
        self.conn.execute(f"set test.seconds = '{self.seconds:.2f} s'")
        return super().run(query, parameters)


@pytest.fixture
def admin(admin):
    """The administrator's connection, with queues, a stopped clock and no autovacuum."""
    return set_up(admin)


def set_up(admin):
    inject(admin, STOPPED_CLOCK)
    admin.execute("set test.seconds = '0 s'")
    admin.execute(
        "select pgq_sql.create_queue(queue, visibility_timeout => '10 min')"
        " from unnest(array['q', 'failed', 'letters']) queue"
    )
    admin.execute("select pgq_sql.create_queue('kept', keep_done => '7 days')")
    admin.execute("select pgq_sql.create_queue('origin', dead_letter_queue => 'letters')")
    admin.execute("select pgq_sql.create_queue('grouped', dead_group => 'block')")
    admin.execute("select pgq_sql.create_queue('trees'), pgq_sql.create_queue('stepped.letters')")
    admin.execute("select pgq_sql.create_queue('stepped', dead_letter_queue => 'stepped.letters')")
    admin.execute("select pgq_sql.create_queue('dropped')")
    admin.execute("select pgq_sql.drop_queue('dropped')")
    admin.execute("select pgq_sql.subscribe(p, 'q') from unnest(array['orders.#', '*.7.*']) p")
    tables = admin.execute(
        "select oid::regclass::text from pg_class"
        " where relnamespace = 'pgq_sql'::regnamespace and relkind = 'r'"
    ).fetchall()
    for (table,) in tables:
        admin.execute(f"alter table {table} set (autovacuum_enabled = off)".encode())
    return admin


def load(conn, count):
    """Bulk-load jobs with one run_at, and a fifth as many rows of each other kind."""
    fill = "select count(*) from pgq_sql.enqueue_many(%s, array_fill(%s::jsonb, array[%s::int]))"
    letter = '{"schema": "pgq_sql.dead-letter.v1", "queue": "origin", "payload": 1}'
    conn.execute(fill, ["q", "1", count])
    conn.execute(fill, ["letters", letter, count // 5])
    # One group gets half of the jobs.
    conn.execute(
        "select count(*) from (select array_agg('1'::jsonb) as payloads,"
        "   array_agg((case when n %% 2 = 0 then n / 20 else 0 end)::text) as groups"
        "   from generate_series(1, %s) n) g,"
        " pgq_sql.enqueue_many('grouped', coalesce(payloads, '{}'), group_keys => groups)",
        [count // 5],
    )
    columns = "id, queue_id, priority, run_at, enqueued_at, settings, token, attempt, payload"
    values = "nextval('pgq_sql.job_id_seq'), id, 0, clock, clock, version, 1, 1, '1', clock"
    for table, query, queue in (
        ("dead_job", f"({columns}, dead_at, reason) select {values}, 'failed'", "failed"),
        (
            "done_job",
            f"({columns}, done_at, outcome, keep_until) select {values}, 'acked',"
            " clock + interval '7 days'",
            "kept",
        ),
        ("dedup", "(queue_id, key, job_id) select id, gen_random_uuid(), 0", "kept"),
    ):
        conn.execute(
            (
                f"insert into pgq_sql.{table} {query}"
                " from pgq_sql.queue, pgq_sql._now() clock, generate_series(1, %s) where name = %s"
            ).encode(),
            [count // 5, queue],
        )
    conn.execute(
        "insert into pgq_sql.job_step (job_id, created_at, sweep_at, bytes, is_signal, name, value)"
        " select id, clock, clock + '1 day', 1, true, 'loaded', '1'"
        " from pgq_sql.dead_job, pgq_sql._now() clock where %s > 0 on conflict do nothing",
        [count],
    )
    conn.execute(
        "insert into pgq_sql.job_wait (job_id, name, sleep)"
        " select id, 'loaded', true from pgq_sql.dead_job where %s > 0 on conflict do nothing",
        [count],
    )


def leases(session, count, queue="q"):
    rows = session.run("select job_id, token from pgq_sql.claim(%s, 'w', %s)", [queue, count])
    return [[i for i, _ in rows], [t for _, t in rows]]


def new_job(session, arguments):
    """Enqueue a job and return its id."""
    return int(session.run(f"select job_id from pgq_sql.enqueue({arguments})")[0][0])


def calls(session):
    """Call each function once and return the plans by call name."""
    plans = {
        "enqueue": session.plans("select pgq_sql.enqueue('q')"),
        "enqueue_many": session.plans("select pgq_sql.enqueue_many('q', array['1', '2']::jsonb[])"),
        "claim": session.plans("select * from pgq_sql.claim('q', 'w', 10)"),
        "claim_delay_ms": session.plans("select pgq_sql.claim_delay_ms('q')"),
        "next_run_at": session.plans("select pgq_sql.next_run_at('q')"),
        "publish": session.plans("select pgq_sql.publish('orders.7.paid')"),
        "sweep": session.plans("select * from pgq_sql.sweep()"),
    }
    for function in SETTLING:
        query = f"select * from pgq_sql.{function}(%s::bigint[], %s::bigint[])"
        plans[function] = session.plans(query, leases(session, 10))
        # Unsorted, unknown and duplicate ids take the slow paths.
        ids, tokens = leases(session, 10)
        batch = [[*ids[::-1], *ids[:1], -1], [*tokens[::-1], *tokens[:1], 1]]
        plans[f"{function} of an irregular batch"] = session.plans(query, batch)
    plans["ack"] = session.plans("select pgq_sql.ack(1, 1)")
    for more in (
        dedup_calls,
        group_calls,
        tree_calls,
        control_calls,
        dead_letter_calls,
        inspection_calls,
    ):
        plans |= more(session)
    return plans


def dedup_calls(session):
    """Calls that involve dedup keys and history."""
    key = f"'{session.run('select gen_random_uuid()')[0][0]}'"
    enqueue = f"select pgq_sql.enqueue('kept', dedup_key => {key})"
    replace = f"select pgq_sql.enqueue('kept', dedup_key => {key}, dedup_mode => 'replace')"
    many = (
        "select pgq_sql.enqueue_many('kept', array['1', '2', '3']::jsonb[],"
        f" dedup_keys => array[{key}, gen_random_uuid()::text, null])"
    )
    plans = {
        "enqueue with a key": session.plans(enqueue),
        "enqueue with a key in use": session.plans(enqueue),
        "replace": session.plans(replace),
    }
    options = f"jsonb_build_object('external_id', {key}::text)"
    named = f"select pgq_sql.enqueue('q', options => {options})"
    plans["enqueue with an external id"] = session.plans(named)
    plans["enqueue with an external id in use"] = session.plans(named)
    throttle = enqueue.replace(")", ", dedup_for => '1 h')").replace(key, "'often'")
    debounce = throttle.replace("'often'", "'calm', dedup_mode => 'debounce'")
    plans["throttle"] = session.plans(throttle)
    plans["throttle again"] = session.plans(throttle)
    plans["debounce"] = session.plans(debounce)
    plans["debounce again"] = session.plans(debounce)
    ((job,), (token,)) = leases(session, 1, "kept")
    plans["replace of a job that runs"] = session.plans(replace)
    plans["require_lease"] = session.plans("select pgq_sql.require_lease(%s, %s)", [job, token])
    plans["ack with history"] = session.plans("select pgq_sql.ack(%s, %s, '1')", [job, token])
    plans["enqueue_many with keys"] = session.plans(many)
    plans["ack_many with history"] = session.plans(
        "select pgq_sql.ack_many(%s::bigint[], %s::bigint[])", leases(session, 2, "kept")
    )
    plans["pop"] = session.plans("select pgq_sql.pop('kept', 5)")
    session.run(enqueue)
    plans["dead_letter with a key"] = session.plans(
        "select pgq_sql.dead_letter_many(%s::bigint[], %s::bigint[])", leases(session, 1, "kept")
    )
    return plans


def group_calls(session):
    """Calls that claim and settle the first job of a group."""
    claim = "select * from pgq_sql.claim('grouped', 'w', 10)"
    enqueue = "select pgq_sql.enqueue('grouped', group_key => 'g')"
    plans = {"enqueue in a group": [*session.plans(enqueue), *session.plans(enqueue)]}
    plans["claim from groups"] = session.plans(claim)
    for function in ("retry_many", "ack_many", "dead_letter_many"):
        plans[f"{function} in a group"] = session.plans(
            f"select * from pgq_sql.{function}(%s::bigint[], %s::bigint[])",
            leases(session, 10, "grouped"),
        )
    plans["claim from groups again"] = session.plans(claim)
    plans["blocked_groups"] = session.plans("select * from pgq_sql.blocked_groups()")
    blocked = session.run("select group_key from pgq_sql.blocked_groups()")
    plans["unblock_group"] = [
        plan
        for (group,) in (*blocked, ("g",))
        for plan in session.plans("select pgq_sql.unblock_group('grouped', %s)", [group])
    ]
    return plans


def tree_calls(session):
    """Calls that create, settle, cancel and redrive job trees."""

    def new_tree(children=5):
        tree = {"queue": "trees", "children": [{"children": [{}]}, *[{}] * children]}
        return int(session.run("select job_id from pgq_sql.enqueue_tree(%s)", [Jsonb(tree)])[0][0])

    def plans(call, *parameters):
        return session.plans(f"select * from pgq_sql.{call}", parameters)

    found = {"enqueue_tree": plans("enqueue_tree(%s)", Jsonb({"queue": "trees", "children": [{}]}))}
    root = new_tree()
    found["enqueue of a child"] = plans("enqueue('trees', parent_id => %s)", root)
    found["enqueue with depends_on"] = plans(
        "enqueue('trees', depends_on => array[%s]::bigint[])", root
    )
    found["claim of children"] = plans("claim('trees', 'w', 20)")
    found["ack of children"] = plans(
        "ack_many(%s::bigint[], %s::bigint[])", *leases(session, 3, "trees")
    )
    for call in ("child_results", "pause_children", "resume_children", "cancel_tree"):
        found[call] = plans(f"{call}(%s)", root)
    found["child_counts"] = plans("child_counts(array[%s]::bigint[])", root)
    root = new_tree()
    ids, tokens = leases(session, 20, "trees")
    found["dead_letter of children"] = plans(
        "dead_letter_many(%s::bigint[], %s::bigint[])", ids, tokens
    )
    found["redrive of a child"] = plans("redrive(%s::bigint[])", ids[:1])
    plans("cancel_tree(%s)", root)
    first = new_job(session, "'trees'")
    options = Jsonb({"external_id": f"after {first}"})
    dependent = "enqueue('trees', depends_on => %s::bigint[], options => %s)"
    plans(dependent, [first], options)
    plans("dead_letter_job(%s)", first)
    found["enqueue that cancels a dependent"] = plans(dependent, [first], options)
    redrive = plans("_redrive_with_dependents('redrive', '{}', %s::bigint[], false)", [first])
    # The query that tests the filter again has a scan for every kind of filter.
    found["redrive with dependents"] = [p for p in redrive if "with stored as" not in p.statement]
    session.run("select pgq_sql.enqueue('trees', group_key => 'g') from generate_series(1, 2)")
    found["claim from a group beside trees"] = plans("claim('trees', 'w', 20)")
    return found


def control_calls(session):
    waiting = new_job(session, "'kept', delay => '1 h', dedup_key => gen_random_uuid()::text")
    calls = {
        "suspend": "suspend(%s)",
        "resume": "resume(%s)",
        "reprioritize": "reprioritize(%s, 3)",
        "promote": "promote(%s)",
        "promote again": "promote(%s)",
        "cancel": "cancel(%s)",
        "cancel again": "cancel(%s)",
    }
    return {
        name: session.plans(f"select pgq_sql.{call}", [waiting]) for name, call in calls.items()
    }


def dead_letter_calls(session):
    """Calls that dead-letter and redrive jobs."""
    dead = new_job(session, "'failed'")
    plans = {
        "dead_letter": session.plans(
            "select pgq_sql.dead_letter_many(%s::bigint[], %s::bigint[])",
            leases(session, 1, "failed"),
        ),
        "redrive": session.plans("select pgq_sql.redrive(array[%s]::bigint[])", [dead]),
        "redrive of a queue": session.plans("select pgq_sql.redrive(queue => 'failed', n => 10)"),
        "discard_dead of a queue": session.plans(
            "select pgq_sql.discard_dead(queue => 'failed', n => 10)"
        ),
        "purge_queue": session.plans("select pgq_sql.purge_queue('failed')"),
    }
    new_job(session, "'origin'")
    plans["dead_letter to a queue"] = session.plans(
        "select pgq_sql.dead_letter_many(%s::bigint[], %s::bigint[])", leases(session, 1, "origin")
    )
    plans["redrive_queue"] = session.plans("select pgq_sql.redrive_queue('letters', 10)")
    session.run("select pgq_sql.create_queue('leaving')")
    new_job(session, "'leaving', dedup_key => 'k'")
    plans["drop_queue"] = session.plans("select pgq_sql.drop_queue('leaving', true)")
    return plans


def step_calls(session):
    """Calls that store, read, forward and delete steps, waits and signals."""

    def plans(call, *parameters):
        return session.plans(f"select * from pgq_sql.{call}", parameters)

    job = new_job(session, "'stepped', dedup_key => 'k'")
    _, (token,) = leases(session, 1, "stepped")
    found = {
        "save_step": plans("save_step(%s, %s, 'a')", job, token),
        "save_step again": plans("save_step(%s, %s, 'a')", job, token),
        "wait_for": plans("wait_for(%s, %s, 'b')", job, token),
        "signal": plans("signal(%s, 'b')", job),
    }
    _, (token,) = leases(session, 1, "stepped")
    found["wait_for with a signal"] = plans("wait_for(%s, %s, 'b')", job, token)
    found["wait_for_any"] = plans(
        "wait_for_any(%s, %s, 'c', '{c,d}', options => %s)", job, token, '{"beside": ["b"]}'
    )
    found["explain_job in a wait"] = plans("explain_job(%s)", job)
    found["next_run_at in a wait"] = plans("next_run_at('stepped')")
    found["explain_signal"] = plans("explain_signal(%s, 'e')", job)
    found["get_waits"] = plans("get_waits(%s)", job)
    plans("signal(%s, 'd')", job)
    _, (token,) = leases(session, 1, "stepped")
    found["wait_for_any with a signal"] = plans("wait_for_any(%s, %s, 'c', null)", job, token)
    found["announce_stop"] = plans("announce_stop(array[%s], array[%s])", job, token)
    found["report_outage"] = plans("report_outage(array[%s], array[%s])", job, token)
    found["apply_task_options"] = plans(
        "apply_task_options(array[%s], array[%s], jsonb_build_object('retry_factor', 2))",
        job,
        token,
    )
    found["crash limit"] = plans("_crash_limit(%s)", job)
    found["stopped attempts"] = plans("_record_stopped_attempts(array[%s])", job)
    found["restart_attempts"] = plans("restart_attempts(%s, %s)", job, token)
    found["fail_step"] = plans("fail_step(%s, %s, 'failing', 3)", job, token)
    found["begin_step"] = plans("begin_step(%s, %s)", job, token)
    found["get_step_failures"] = plans("get_step_failures(%s)", job)
    found["save_retry_state"] = plans("save_retry_state(%s, %s, 1, '1', 'error')", job, token)
    found["get_retry_state"] = plans("get_retry_state(%s)", job)
    found["released failures"] = plans("_released_failures(%s)", job)
    found["get_job_options"] = plans("get_job_options(%s)", job)
    found["wait_for_children"] = plans("wait_for_children(%s, %s)", job, token)
    found["rerun_for_children"] = plans("rerun_for_children(%s, %s)", job, token)
    found["get_steps"] = plans("get_steps(%s)", job)
    found["digest of steps"] = plans("_steps_digest(%s)", job)
    found["dead_letter with steps"] = plans("dead_letter(%s, %s)", job, token)
    session.run("select pgq_sql.redrive_queue('stepped.letters')")
    session.run("select pgq_sql.purge_queue('stepped')")
    found["sweep of steps"] = plans("_sweep_steps(10)")
    job = new_job(session, "'stepped', dedup_key => 'k'")
    plans("signal(%s, 'b')", job)
    found["replace with a signal"] = plans(
        "enqueue('stepped', dedup_key => 'k', dedup_mode => 'replace')"
    )
    plans("cancel(%s)", job)
    return found


def inspection_calls(session):
    def all_of(*queries):
        return [plan for query in queries for plan in session.plans(f"select * from {query}")]

    return {
        "get_job": all_of("pgq_sql.get_job(1)", "pgq_sql.get_job(-1)"),
        "list_jobs": all_of(
            "pgq_sql.list_jobs(n => 10)",
            "pgq_sql.list_jobs(after => 5, n => 100)",
            "pgq_sql.list_jobs('q', 'ready', n => 100)",
            "pgq_sql.list_jobs(state => 'dead', n => 10)",
            "pgq_sql.list_jobs('kept', 'done', n => 10)",
            """pgq_sql.find_jobs('{"order": "descending"}', n => 10)""",
        ),
        "queue_stats": all_of(
            "pgq_sql.queue_stats('q', 100)",
            "pgq_sql.queue_stats('kept', 100)",
            "pgq_sql.queue_stats('failed', 100)",
        ),
        "backlog": all_of("pgq_sql._backlog((pgq_sql._find_queue('q')).id, 100, now())"),
        "doctor": all_of("pgq_sql.doctor()"),
    }


def excessive_scans(plans):
    return [
        f"{name}: {fault}"
        for name, recorded in plans.items()
        for plan in recorded
        for fault in plan.excessive_scans(
            ROW_LIMITS.get(name, MAX_ROWS), EXTRA_BOUNDS.get(name, {})
        )
    ]


def excessive_pages(plans):
    pages = {name: recorded[-1].buffers for name, recorded in plans.items()}
    return {name: n for name, n in pages.items() if n >= PAGE_LIMITS.get(name, MAX_PAGES)}


def prepare(admin, case, size=SMALL_LOAD):
    """Set up a case, and return a session that cached its plans before the load."""
    rows, loaded, analysed = CASES[case]
    load(admin, rows)
    # Otherwise the first sweep in each minute would sample the backlog.
    admin.execute(
        "select pgq_sql._add_to_series(0, t, '{}')"
        " from generate_series(pgq_sql._now(), pgq_sql._now() + '1 hour', '1 minute') t"
    )
    if analysed == "before":
        admin.execute("analyze")
    if analysed == "drained":
        admin.execute("delete from pgq_sql.job where id % 20000 > 0")
        admin.execute("vacuum analyze")
    session = Session(admin)
    session.recording = False
    for _ in range(7):  # PostgreSQL may switch to a generic plan after five executions
        calls(session)
    session.recording = True
    if loaded:
        load(admin, size)
    if analysed == "after":
        admin.execute("analyze")
    return session


@pytest.mark.parametrize(
    "case", ["loaded with statistics of an empty table", "loaded and analysed"]
)
def test_round_robin_scans_are_bounded(admin, case):
    session = Session(admin)
    session.run(
        """select pgq_sql.alter_queue('grouped', options => '{"group_order": "round_robin"}')"""
    )
    admin.execute("analyze")
    load(admin, SMALL_LOAD)
    if CASES[case][2] == "after":
        admin.execute("analyze")
    # Round robin steps through the groups of a queue.
    bounds = {
        **dict.fromkeys(("job_line", "job_place"), ("((lane_id >> 16) = ",)),
        "dead_job_blocks": ("(queue_id = ",),
        "lane_id": ("(id = ",),
    }
    for _ in range(3):
        for plan in session.plans("select pgq_sql.claim('grouped', 'w', 10)"):
            assert plan.excessive_scans(MAX_ROWS, bounds) == []


def called_functions(plans):
    """Return the functions in FROM that the planner has not inlined."""
    return {node.get("Function Name") for plan in plans for node in plan.nodes()}


@pytest.mark.parametrize("analysed", ["before", "after"])
def test_scans_under_named_limits_are_bounded(admin, analysed):
    """The third claim from each queue is stopped by the limit, and the fourth is refused."""
    session = Session(admin)
    admin.execute("analyze")
    load(admin, SMALL_LOAD)
    if analysed == "after":
        admin.execute("analyze")
    bounds = {
        **dict.fromkeys(("job_line", "job_place"), ("((lane_id >> 16) = ",)),
        "dead_job_blocks": ("(queue_id = ",),
        "lane_id": ("(id = ",),
    }
    for queue, order in (("q", "fifo"), ("grouped", "round_robin")):
        session.run("select pgq_sql.create_limit(%s, 25, '1 hour')", [queue])
        options = Jsonb({"limits": [queue], "group_order": order})
        session.run("select pgq_sql.alter_queue(%s, options => %s)", [queue, options])
        for call in [*["claim(%s, 'w', 10)"] * 4, "claim_delay_ms(%s)"]:
            for plan in session.plans(f"select pgq_sql.{call}", [queue]):
                assert plan.excessive_scans(MAX_ROWS, bounds) == []
                assert not called_functions([plan]) & set(INLINED)
    assert session.run("select used from pgq_sql.named_limits") == [(25,), (25,)]


@pytest.mark.parametrize(
    ("case", "size"),
    [
        ("loaded with statistics of an empty table", SMALL_LOAD),
        pytest.param("loaded and analysed", SMALL_LOAD, marks=pytest.mark.lab),
        *(pytest.param(case, LOAD, marks=pytest.mark.lab) for case in CASES),
    ],
)
def test_every_scan_is_bounded(admin, server, connect, case, size):
    def check(session):
        assert excessive_scans(calls(session)) == []
        # Pages are counted on the second call, because the first also reads the catalogs.
        again = calls(session)
        assert excessive_scans(again) == []
        assert excessive_pages(again) == {}

    old = prepare(admin, case, size)
    check(old)
    new = Session(connect(server.dsn(admin.info.dbname)), old.seconds)
    check(new)
    # Leases have now expired and history is due for a sweep. The page limits exclude that work.
    new.seconds += 90
    assert excessive_scans(calls(new)) == []


@pytest.mark.parametrize("rows", [0, 3])
def test_step_scans_are_bounded(admin, rows):
    """The plans are made from the statistics of an empty or nearly empty job_step."""
    load(admin, 5 * rows)
    admin.execute("vacuum analyze")
    session = Session(admin)
    step_calls(session)
    load(admin, 5000)
    plans = step_calls(session)
    assert (excessive_scans(plans), excessive_pages(plans)) == ([], {})


@pytest.fixture(scope="module")
def recorded(server, template):
    """The plans of all calls on tables with ten rows."""
    with server.database(template) as name, server.admin(name) as admin:
        return calls(prepare(set_up(admin), "ten rows"))


def test_the_calls_exercise_every_index(recorded):
    seen = {
        f"{scan.table} by {scan.index or scan.kind}"
        for plans in recorded.values()
        for plan in plans
        for scan in plan.scans()
    }

    assert excessive_scans(recorded) == []
    assert seen == {
        "job by job_claim",
        "job by job_pkey",
        "job by job_expires",
        "job by job_line",
        "job by job_place",
        "job by Tid Scan",
        "job_step by job_step_pkey",
        "job_step by job_step_sweep",
        "link by link_of",
        "link by link_on",
        "link by Tid Scan",
        "link by Tid Range Scan",
        "mark by mark_pkey",
        "mark by Tid Scan",
        "lane by lane_id",
        "lane by Tid Scan",
        "dead_job by dead_job_dead_at",
        "dead_job by dead_job_blocks",
        "dead_job by dead_job_pkey",
        "dedup by dedup_pkey",
        "dedup by Tid Scan",
        "dedup by dedup_sweep",
        "subscription by subscription_words",
        "subscription by subscription_pkey",
        "remote_subscription by remote_subscription_words",
        "done_job by done_job_pkey",
        "done_job by done_job_timezone_idx",
        "done_job by done_job_queue_id_done_at_idx",
    }


def test_the_shared_scans_are_inlined(recorded):
    """A scan that is not inlined reads all of its rows, whatever the limit of its caller."""
    shared = {"_lane_heads", "_due_in_lane", "_waiting_in_group", "_holders_in_group"}
    plans = [plan for each in recorded.values() for plan in each]

    assert {name for name in shared for plan in plans if f"{name}(" in plan.statement} == shared
    assert not called_functions(plans) & set(INLINED)


def test_claims_skip_finished_jobs(admin, connect):
    """The hardest case is a single consumer, which has no running job when it claims."""
    consumer = Session(admin)
    holder = connect(autocommit=False)
    holder.execute("set transaction isolation level repeatable read")
    holder.execute("select")  # nothing can be vacuumed from here on
    load(admin, 20_000)

    def work(count):
        ids, tokens = leases(consumer, count)
        consumer.run("select pgq_sql.ack_many(%s::bigint[], %s::bigint[])", [ids, tokens])
        return bool(ids)

    while work(1000):
        pass
    load(admin, 100)
    for _ in range(4):  # watermarks advance at most every 50 ms, and a sweep may be due
        assert work(10)
        consumer.seconds += 0.06
    # One of these may include the sweep that passes the finished jobs once.
    claims = [consumer.plans("select * from pgq_sql.claim('q', 'w', 10)") for _ in range(3)]

    pages = [sum(scan.pages for plan in plans for scan in plan.scans()) for plans in claims]
    assert sorted(pages)[1] < MAX_PAGES


@pytest.mark.lab
def test_detects_missing_planner_settings(admin):
    functions = {"claim", "ack_many", "heartbeat_many"}
    for function in ("_run_claim", "ack_many", "heartbeat_many"):
        for setting in ("plan_cache_mode", "enable_seqscan", "enable_bitmapscan"):
            admin.execute(f"alter function pgq_sql.{function} reset {setting}")

    old = prepare(admin, "loaded with statistics of an empty table", 2000)

    assert functions <= {fault.partition(":")[0] for fault in excessive_scans(calls(old))}


@pytest.mark.lab
def test_detects_an_ack_that_joins_its_arrays(admin):
    body = """
        delete from job j using unnest($1, $2) u (id, token)
        where j.id = u.id and j.token = u.token;
        return query select n, id, 'acked' from unnest($1) with ordinality u (id, n);
    """
    inject(admin, redefine("ack_many", body))

    old = prepare(admin, "loaded with statistics of an empty table", 2000)

    assert any(fault.startswith("ack_many: ") for fault in excessive_scans(calls(old)))
