"""No public function does more work when the rest of the installation is ten times as large.

Two databases have the same few jobs that the calls concern. They differ in the number of other
queues, and in the groups, dead jobs and errors of the queue "q". Each call is rolled back.
"""

from contextlib import ExitStack
from dataclasses import dataclass

import psycopg
import pytest
from psycopg import sql

from support.guards import assert_lists
from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK, buffers, with_warm_caches
from support.schema.injection import inject

pytestmark = pytest.mark.alone

# The smaller size is the least number of queues that one sweep visits.
SIZES = (100, 1000)
# Indexes are deeper in the larger database, so a bounded call may cost somewhat more.
FACTOR, MARGIN = 2, 60

ONES = "array_fill('1'::jsonb, array[{}])"
FAIL = "select dead_letter_many(array_agg(job_id), array_agg(token), array_agg('error'::text))"
OTHERS = "(select 'o' || g from generate_series({first}, {last}) g) o (name)"
# A call is slower in a transaction that already holds the locks of many other queues.
QUEUES_PER_STATEMENT = 20

# The jobs that the calls name, each with the query that creates it and returns its id.
JOBS = {
    "done": "select c.job_id from enqueue('q'), claim('q', 'w') c, ack(c.job_id, c.token)",
    "dead": """select c.job_id from enqueue('q', group_key => 'blocked'), claim('q', 'w') c,
        dead_letter(c.job_id, c.token, 'error')""",
    "cancelled": "select e.job_id from enqueue('q') e, cancel(e.job_id)",
    "letter": """select c.job_id from enqueue('routed'), claim('routed', 'w') c,
        dead_letter(c.job_id, c.token)""",
    "running": "select c.job_id from enqueue('q', group_key => 'g'), claim('q', 'w', 1, '1 day') c",
    "waiting": "select job_id from enqueue('q', group_key => 'g')",
    "scheduled": """select job_id from enqueue('q', delay => '1 day', dedup_key => 'k',
        options => '{"external_id": "x"}')""",
    "suspended": "select e.job_id from enqueue('q') e, suspend(e.job_id)",
    "parent": 'select min(job_id) from enqueue_tree(\'{"queue": "q", "children": [{}]}\')',
}

# What grows.
BACKGROUND = [
    f"select create_queue(name, keep_done => '1 day'), subscribe(name, name) from {OTHERS}",
    f"select schedule(name, name, every => '1 day') from {OTHERS}",
    f"select report_worker(name, array[name]) from {OTHERS}",
    f"select enqueue_many(name, {ONES.format(3)}) from {OTHERS}",
    f"select ack(c.job_id, c.token) from {OTHERS}, claim(name, 'w') c",
    f"{FAIL} from {OTHERS}, claim(name, 'w', 2) c",
    f"""select enqueue(name, group_key => 'g', dedup_key => 'k', expires_in => '1 s',
        options => '{{{{"external_id": "x", "max_run_time": "1 h"}}}}') from {OTHERS}""",
    f"select enqueue(name, expires_in => '1 s') from {OTHERS}",
    f"select enqueue_tree(jsonb_build_object('queue', name, 'children', '[{{{{}}}}]'::jsonb))"
    f" from {OTHERS}",
    f"select alter_queue(name, dead_letter_queue => 'o1') from {OTHERS} where name <> 'o1'",
    f"select set_group_limits(name, 'g', 2, 10), pause_group(name, 'h') from {OTHERS}",
    f"select pause_group('q', name) from {OTHERS}",
    f"select create_limit(name, 1, '1 day') from {OTHERS}",
    f"""select alter_queue(name, options => jsonb_build_object('limits', array[name]))
        from {OTHERS} where name ~ '[1-5]$'""",
    f"select pause_limit(name) from {OTHERS} where name ~ '[1-2]$'",
    """select signal(j.id, 's' || g) from job j, generate_series(1, 2) g
        where j.dedup_key = 'k'""",
    "insert into passed_over (queue_id, group_key) select id, 'g' from queue where name ~ '^o'",
    f"select enqueue_many('q', {ONES.format('2 * {size}')}, array_fill(1, array[2 * {{size}}]))",
    f"{FAIL} from claim('q', 'w', 2 * {{size}})",
    # These are not due at second 1. A sweep examines the groups only if 1,000 jobs are due.
    f"""select enqueue_many('q', {ONES.format("2 * {size}")},
        delays => array_fill(interval '1 ms', array[2 * {{size}}]),
        group_keys => array(select generate_series(1, 2 * {{size}})::text))""",
]


@dataclass(frozen=True)
class Grows:
    """A call whose reads grow in proportion to the installation. Its locks are still bounded.

    If `table` is given, only the rows that it reads from that table may grow. `rereads` is a
    table that it reads once for each queue.
    """

    call: str
    reason: str
    table: str | None = None
    rereads: str | None = None


def per_queue(call):
    return Grows(call, "its result covers every queue")


def by_worker(call):
    return Grows(call, "it matches the queue with the patterns of every worker", "worker_report")


def by_limited_queue(call):
    return Grows(
        call, "it looks for the limit in every queue that has named limits", "queue_option"
    )


LEASE = "{running}, 1"
LEASES = "array[{running}]::bigint[], '{{1}}'"
CALLS = {
    "enqueue": [
        "enqueue('plain')",
        """enqueue('limited', headers => '{{"cost": {{"tokens": 2}}}}')""",
        "enqueue('q', group_key => 'g', dedup_key => 'k', dedup_mode => 'replace')",
        "enqueue('q', depends_on => array[{scheduled}], options => '{{\"external_id\": \"y\"}}')",
    ],
    "enqueue_many": "enqueue_many('q', '{{1,2}}', group_keys => '{{g,h}}')",
    "enqueue_tree": 'enqueue_tree(\'{{"queue": "q", "children": [{{}}]}}\')',
    "enqueue_outbox": "enqueue_outbox('plain', 'q')",
    "deliver_outbox": "deliver_outbox('q', array(select payload from job where id = {outgoing}))",
    "publish": "publish('t')",
    "test_routing": "test_routing('t')",
    "subscribe": "subscribe('u', 'q')",
    "unsubscribe": "unsubscribe('t', 'q')",
    "set_remote_subscriptions": "set_remote_subscriptions(1, '{{u}}')",
    "schedule": "schedule('new', 'q', every => '1 h')",
    "declare_schedules": """declare_schedules('app',
        array['{{"name": "new", "queue": "q", "every": "1 h"}}'::jsonb])""",
    "unschedule": "unschedule('s')",
    "run_schedule": "run_schedule('s')",
    "pause_schedule": "pause_schedule('s')",
    "resume_schedule": "resume_schedule('s')",
    "next_runs": "next_runs('0 * * * *')",
    "claim": [
        "claim('plain', 'w')",
        "claim('q', 'w', 5)",
        "claim('idle', 'w')",
        "claim('limited', 'w', 5)",
    ],
    "claim_group": "claim_group('q', 'w')",
    "pop": "pop('q')",
    "settle_and_claim": [
        f"settle_and_claim('{{{{q,plain}}}}', 'w', 5, {LEASES}, '{{{{ack}}}}')",
        "settle_and_claim('{{q}}', 'w', 5, max_bytes => 1000)",
    ],
    "poll_queues": "poll_queues('{{q,idle}}')",
    "poll_queues_expecting_commits": "poll_queues_expecting_commits('{{q,idle}}')",
    "next_run_at": ["next_run_at('q')", "next_run_at('idle')"],
    "claim_delay_ms": [
        "claim_delay_ms('q')",
        "claim_delay_ms('idle')",
        "claim_delay_ms('limited')",
    ],
    "wait_begin": "wait_begin('idle')",
    "wait_advice": "wait_advice()",
    "wait_end": "wait_end('idle')",
    "begin_action": "begin_action('k')",
    "end_action": ["end_action('k')", "end_action('k', 'done')"],
    "report_schedules": "report_schedules('w', '{{q}}', '{{}}')",
    "report_worker": "report_worker('w', '{{q}}', counts => '{{\"q\": {{\"completed\": 1}}}}')",
    **{
        name: f"{name}({LEASE})"
        for name in [
            "ack",
            "ack_and_keep",
            "retry",
            "dead_letter",
            "release",
            "heartbeat",
            "require_lease",
        ]
    },
    **{
        name: f"{name}({LEASES})"
        for name in ["ack_many", "retry_many", "dead_letter_many", "release_many", "heartbeat_many"]
    },
    "save_step": f"save_step({LEASE}, 'step', '1')",
    "wait_for": f"wait_for({LEASE}, 'wait')",
    "signal": ["signal({scheduled}, 'signal')", "signal({dead}, 'signal')"],
    "signal_by_external_id": "signal_by_external_id('q', 'x', 'signal')",
    "get_steps": "get_steps({scheduled})",
    "wait_for_any": f"wait_for_any({LEASE}, 'wait', array['a', 'b'])",
    "announce_stop": f"announce_stop({LEASES})",
    "report_outage": f"report_outage({LEASES})",
    "apply_task_options": f"apply_task_options({LEASES}, jsonb_build_object("
    "'max_attempts', 3, 'on_failure', jsonb_build_object('queue', 'q')))",
    "save_retry_state": f"save_retry_state({LEASE}, 1, '1', 'error')",
    "get_retry_state": "get_retry_state({scheduled})",
    "restart_attempts": f"restart_attempts({LEASE})",
    "fail_step": f"fail_step({LEASE}, 'failing', 3)",
    "begin_step": f"begin_step({LEASE})",
    "wait_for_children": f"wait_for_children({LEASE})",
    "rerun_for_children": f"rerun_for_children({LEASE})",
    "reopen_step": "reopen_step({scheduled}, 'failing')",
    "get_step_failures": "get_step_failures({scheduled})",
    "get_waits": "get_waits({scheduled})",
    "explain_signal": "explain_signal({scheduled}, 's1')",
    "sweep": "sweep(10)",
    "sweep_queue": [
        "sweep_queue('idle', 10)",
        # No job has expired yet. Otherwise the call searches all of "q" for its own.
        "set_config('test.seconds', '1 s', true) s, sweep_queue('q', 10 + 0 * length(s))",
    ],
    "reserve_sweep": "reserve_sweep()",
    "raise_epoch": "raise_epoch()",
    "create_queue": "create_queue('new', dead_letter_queue => 'letters')",
    "alter_queue": [
        "alter_queue('q', max_attempts => 2)",
        "alter_queue('plain', dead_letter_queue => 'letters')",
        "alter_queue('plain', group_limit => 2)",
        """alter_queue('plain', options => '{{"limits": ["tokens"]}}')""",
    ],
    "pause_queue": "pause_queue('q')",
    "pause_queue_until": "pause_queue_until('q', duration => '1 hour')",
    "resume_queue": "resume_queue('q')",
    "purge_queue": "purge_queue('plain')",
    "purge_history": "purge_history('plain')",
    "drop_queue": "drop_queue('plain', true)",
    "export_jobs": ["export_jobs('{{plain}}')", "export_jobs('{{routed,letters}}')"],
    "import_jobs": "import_jobs({export})",
    "cancel": "cancel({waiting})",
    "cancel_tree": "cancel_tree({parent})",
    "restore_job": "restore_job({cancelled})",
    "dead_letter_job": "dead_letter_job({parent})",
    "discard_done": "discard_done({done})",
    "release_dedup_key": "release_dedup_key('q', 'k')",
    "promote": "promote({scheduled})",
    "suspend": "suspend({waiting})",
    "resume": "resume({suspended})",
    "pause_children": "pause_children({parent})",
    "resume_children": "resume_children({parent})",
    "reschedule": "reschedule({waiting}, delay => '1 hour')",
    "reprioritize": "reprioritize({waiting}, 5)",
    "redrive": ["redrive(array[{dead}])", "redrive(queue => 'q', n => 5)"],
    "redrive_queue": "redrive_queue('letters')",
    "discard_dead": ["discard_dead(array[{dead}])", "discard_dead(queue => 'q', n => 5)"],
    "unblock_group": "unblock_group('q', 'blocked')",
    "pause_group": "pause_group('q', 'g')",
    "resume_group": "resume_group('q', 'paused')",
    "set_group_limits": "set_group_limits('q', 'g', 2, 10)",
    "alter_group_limits": "alter_group_limits('q', 'g', rate_limit => 10)",
    "create_limit": "create_limit('new', 1, '1 s')",
    "set_limit": by_limited_queue("set_limit('tokens', 9, '1 hour')"),
    "drop_limit": by_limited_queue("drop_limit('unused')"),
    "pause_limit": ["pause_limit('tokens')", by_limited_queue("pause_limit('unused', '0')")],
    "pause_limits": "pause_limits('{{requests,tokens}}', '1 hour')",
    "list_limits": per_queue("list_limits()"),
    "get_queue_limits": "get_queue_limits('{{q,limited}}')",
    "largest_groups": [
        "largest_groups('plain')",
        Grows("largest_groups('q')", "it reads up to 1,000 groups and 500 pages of all jobs"),
    ],
    "blocked_groups": per_queue("blocked_groups()"),
    "change_jobs": [
        "change_jobs('cancel', '{{\"queue\": \"plain\"}}')",
        Grows(
            "change_jobs('redrive', '{{\"queue\": \"q\"}}', n => 5)",
            "no index orders a queue's jobs by id, so a page can cost as much as reading the queue",
        ),
    ],
    "count_dead_by_error": [
        "count_dead_by_error('q', 10)",
        per_queue("count_dead_by_error()"),
    ],
    "count_dead_letters": "count_dead_letters('routed')",
    "count_jobs": ["count_jobs('plain')", per_queue("count_jobs()")],
    "count_matching": 'count_matching(\'{{"queue": "plain"}}\')',
    "count_matching_by_error": """count_matching_by_error('{{"queue": "q", "task": "t"}}', 10)""",
    "count_retrying_by_error": [
        """count_retrying_by_error('{{"queue": "q", "task": "t"}}', 10)""",
        per_queue("count_retrying_by_error(bound => 10)"),
    ],
    "count_substates": ["count_substates('q', 10)", per_queue("count_substates(bound => 10)")],
    "estimate_jobs": per_queue("estimate_jobs()"),
    "find_jobs": 'find_jobs(\'{{"queue": "plain"}}\')',
    "list_jobs": [
        "list_jobs('plain')",
        "list_jobs('dropped')",
        "list_jobs(n => 5)",
        "list_jobs(state => 'dead', n => 5)",
    ],
    "queue_metrics": per_queue("queue_metrics()"),
    "backlog_limits": Grows(
        "backlog_limits()",
        "it looks for a free worker for every queue that has a limit",
        rereads="worker_report",
    ),
    "stall_metrics": per_queue("stall_metrics()"),
    "crashing_jobs": per_queue("crashing_jobs()"),
    "retry_window": "retry_window('q')",
    "queue_stats": ["queue_stats('plain')", "queue_stats('q', 10)"],
    "task_stats": ["task_stats('q', bound => 5)", per_queue("task_stats(bound => 5)")],
    "queue_series": ["queue_series('q')", per_queue("queue_series()")],
    "list_workers": by_worker("list_workers('q')"),
    "doctor": per_queue("doctor()"),
    "get_job": "get_job({done})",
    "get_result": "get_result({done})",
    "job_moved_to": "job_moved_to({done})",
    "get_progress": "get_progress({running})",
    "get_started_at": "get_started_at({running})",
    "get_keep_dead": "get_keep_dead({running})",
    "get_job_options": "get_job_options({running})",
    "get_job_errors": "get_job_errors({dead})",
    "get_external_ids": "get_external_ids({scheduled})",
    "get_job_by_external_id": "get_job_by_external_id('q', 'x')",
    "explain_job": [by_worker("explain_job({waiting})"), by_worker("explain_job({parent})")],
    "job_links": "job_links({parent})",
    "child_results": "child_results({parent})",
    "preview_cancel": "preview_cancel(array[{parent}])",
    "child_counts": "child_counts(array[{parent}])",
    "count_children": "count_children(array[{parent}])",
    "grant_access": "grant_access({role}, 'worker')",
    "revoke_access": "revoke_access({role}, 'worker')",
    "repair": "repair()",
    "set_shard": "set_shard(0)",
    "set_storage": "set_storage('logged')",
    **{
        name: f"{name}()"
        for name in ["schema_version", "min_client_version", "shard_number", "unlimited", "_now"]
    },
}

ROWS = """select coalesce(i.indrelid, c.oid)::regclass::text,
        sum(pg_stat_get_xact_tuples_returned(c.oid))::bigint
    from pg_class c left join pg_index i on i.indexrelid = c.oid
    where c.relnamespace = 'pgq_sql'::regnamespace
    group by 1"""
LOCKS = "select count(*) from pg_locks where pid = pg_backend_pid()"


def build(conn, size, role):
    """Fill a database, and return the values that the calls refer to."""
    inject(conn, STOPPED_CLOCK)
    conn.execute("""
        set search_path = pgq_sql; set test.seconds = '1 s';
        select create_queue('q', keep_done => '1 day', dead_group => 'block');
        select create_queue(name) from unnest('{plain,idle,letters}'::text[]) name;
        select create_queue('routed', dead_letter_queue => 'letters'), enqueue('plain');
        select pause_group('q', 'paused');
        select create_queue('dropped'), drop_queue('dropped');
        select subscribe('t', 'q'), schedule('s', 'q', every => '1 day');
        select create_limit(name, 3, '1 day') from unnest('{requests,tokens,unused}'::text[]) name;
        select pause_limit('unused');
        select create_queue('limited', options => '{"limits": ["requests", "tokens"]}');
        select enqueue_many('limited', '{1,2,3,4}');
        select ack(job_id, token) from claim('limited', 'w')""")
    values = {name: conn.execute(query).fetchone()[0] for name, query in JOBS.items()}
    # With other headers, the import does not skip the jobs.
    edited_export = """select quote_literal(array(
        select case r ->> 'type' when 'job' then r || '{"headers": {"copy": 1}}' else r end
        from export_jobs('{plain}') line, cast(line as jsonb) r))"""
    values["export"] = scalar(conn, edited_export)
    values["outgoing"] = scalar(conn, "select enqueue_outbox('plain', 'q')")
    values["role"] = sql.quote(role)
    for statement in BACKGROUND:
        step = QUEUES_PER_STATEMENT if OTHERS in statement else size
        for last in range(step, size + 1, step):
            conn.execute(statement.format(size=size, first=last - step + 1, last=last))
    conn.execute("vacuum")
    # The maintenance of each queue is due, and two jobs of each other queue have expired.
    conn.execute("set test.seconds = '10 s'")
    return values


@pytest.fixture(scope="module")
def databases(server, template):
    """A connection to the database of each size, with the values for its calls."""
    role, _ = server.create_role()
    with ExitStack() as stack:
        stack.callback(server.drop_role, role)
        built = []
        for size in SIZES:
            dsn = server.dsn(stack.enter_context(server.database(template)), server.owner)
            conn = stack.enter_context(psycopg.connect(dsn, autocommit=True))
            built.append((conn, build(conn, size, role)))
        yield built


def cost(conn, query):
    """Return the work of a query, without that of its first run."""
    with conn.transaction(force_rollback=True):
        conn.execute(query)
    return with_warm_caches(conn, lambda: cost_of_one_run(conn, query))


def cost_of_one_run(conn, query):
    conn.execute("select setval('sweep_cursor', 0)")
    with conn.transaction(force_rollback=True):
        before = dict(conn.execute(ROWS).fetchall())
        work = {"buffers": buffers(conn, query), "locks": scalar(conn, LOCKS)}
        return work | {f"rows of {table}": n - before[table] for table, n in conn.execute(ROWS)}


def allowed(item, unit, small):
    """Return the most work that a call may do in the larger database."""
    if isinstance(item, Grows) and unit != "locks":
        growth = SIZES[1] / SIZES[0]
        if item.rereads and unit in ("buffers", f"rows of {item.rereads}"):
            growth **= 2
        if not item.table or unit in ("buffers", f"rows of {item.table}"):
            return FACTOR * growth * (small + MARGIN)
    return FACTOR * small + MARGIN


def test_every_public_function_has_a_row(databases):
    conn, _ = databases[0]
    public = scalar(conn, "select array_agg(name) from _interface() where kind = 'function'")
    assert_lists("CALLS in this file", CALLS, public)


@pytest.mark.parametrize("function", CALLS)
def test_work_does_not_grow(databases, function):
    row = CALLS[function]
    grown = []
    for item in row if isinstance(row, list) else [row]:
        call = item.call if isinstance(item, Grows) else item
        small, large = (
            cost(conn, f"select * from {call.format(**values)}") for conn, values in databases
        )
        grown += [
            f"{call}: {small[unit]} and then {large[unit]} {unit}"
            for unit in sorted(small)
            if large[unit] > allowed(item, unit, small[unit])
        ]
    assert not grown, "\n".join(grown)
