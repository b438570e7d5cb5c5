"""Crosses every operation on a job with every feature of a job. See harness/lifecycle/."""

from contextlib import ExitStack

import pytest

from harness.lifecycle.cell import DAY, QUEUE, Cell, shards_with_clock
from harness.lifecycle.features import FEATURES
from harness.lifecycle.operations import OPERATIONS
from pgq_sql import router
from support.guards import assert_lists
from support.postgres.cluster import new_shard

# The other volatile public functions, except those that an observer may call.
OTHER_FUNCTIONS = {
    "add jobs as enqueue does": "enqueue_many enqueue_tree publish enqueue_outbox deliver_outbox"
    " run_schedule",
    "repeat an operation for a tree or group": "pause_children resume_children heartbeat_many",
    "store options as an enqueue does": "apply_task_options",
    "reinsert a parent as its ack does": "wait_for_children rerun_for_children",
    "are called by features": "create_queue promote heartbeat unblock_group discard_dead"
    " create_limit set_limit pause_limit drop_limit",
    "change no job": "alter_queue pause_queue pause_queue_until resume_queue subscribe"
    " unsubscribe schedule"
    " set_remote_subscriptions declare_schedules unschedule pause_schedule resume_schedule"
    " report_schedules begin_action end_action"
    " grant_access revoke_access set_shard set_storage raise_epoch reserve_sweep report_worker"
    " poll_queues wait_begin wait_end require_lease claim_delay_ms repair announce_stop"
    " poll_queues_expecting_commits wait_advice report_outage pause_limits",
}
# These tables may have rows until the queue and its named limits are dropped, and the next ones
# always. Every other table must be empty when the jobs are gone.
QUEUE_TABLES = {
    "lane",
    "mark",
    "queue_option",
    "group_cursor",
    "group_setting",
    "group_sweep",
    "throttle",
    "custom_lease",
    "imported_job",
    "named_limit",
    "limit_pause",
    "limit_usage",
}
PERMANENT_TABLES = {
    "queue",
    "access_grant",
    "alembic_version",
    "routine",
    "queue_minute",
    "death_count",
    "task_minute",
    "moved_jobs",
}
TABLES = """
    select c.relname from pg_class c
    where c.relnamespace = 'pgq_sql'::regnamespace and c.relkind in ('r', 'p')
      and not c.relispartition"""


@pytest.fixture(scope="module")
def shards(server, template):
    with ExitStack() as stack:
        dsns = [stack.enter_context(new_shard(server, template, n)) for n in range(2)]
        opened = stack.enter_context(shards_with_clock(dsns))
        opened.tables = {name for (name,) in opened.conns[0].execute(TABLES)} - PERMANENT_TABLES
        yield opened


@pytest.fixture(scope="module")
def routed(shards, router_server):
    with router_server.database() as name:
        shards.router = router_server.dsn(name)
        router.install(shards.router, shards.dsns[0])
        router.add_shard(shards.router, shards.dsns[1])
        yield


def used_tables(shards, tables):
    query = " union all ".join(
        f"select '{name}' where exists (select from pgq_sql.{name})" for name in sorted(tables)
    )
    return [name for conn in shards.conns for (name,) in conn.execute(query)]


def check_views(cell, expected):
    job = cell.job() or cell.letter()
    keeps = bool((cell.settings | cell.options)["keep_done"]) and not expected.discarded
    ended = {"done": keeps, "cancelled": keeps, "dead": True, "removed": False}
    assert bool(job) == ended.get(expected.fate, True)
    if job is None:
        return
    errors = cell.client.get_job_errors(job.job_id)
    times = sorted(each.failed_at for each in errors if each.failed_at)
    assert times == expected.failed_at
    if job.queue == cell.letters:
        assert job.enqueued_at == expected.fate_at
        return
    assert job.attempt == expected.attempt
    assert job.enqueued_at == expected.enqueued_at
    if not expected.live:
        assert (job.state, job.ended_at) == (expected.fate, expected.fate_at)
        if expected.retry_due:
            assert job.run_at == expected.retry_due
        return
    assert (job.ended_at, job.lease_until, job.worker) == (None, None, None)
    assert job.redrives == (expected.fate == "redriven")
    if expected.run_at is None:
        assert job.enqueued_at <= job.run_at <= cell.now
    else:
        assert job.run_at == expected.run_at


def check_counts(cell, expected):
    """The counts of retrying jobs, of tasks and of deaths agree with the views."""
    job = cell.job()
    retrying = {"queue": cell.q, "state": "retrying"}
    found = [one.job_id for one in cell.client.find_jobs(retrying)]
    if job:
        has_failed = expected.attempt > 0 and not expected.waited
        has_failed |= expected.released_after_failure
        is_retrying = job.state in ("ready", "scheduled") and has_failed
        assert (job.job_id in found) == is_retrying
    (substates,) = cell.client.count_substates(cell.q)
    assert (substates.retrying, substates.exact) == (len(found), True)
    assert sum(one.count for one in cell.client.count_retrying_by_error(retrying)) == len(found)
    (figures,) = (one for one in cell.client.queue_metrics() if one.queue == cell.q)
    tasks = cell.client.task_stats(cell.q)
    queued = figures.ready + figures.scheduled + figures.waiting + figures.suspended
    for name, count in {"queued": queued, "retrying": len(found), "dead": figures.dead}.items():
        assert sum(getattr(one, name) for one in tasks) == count
    has_died = expected.fate in ("dead", "redriven") and not expected.copied
    assert (figures.deaths > 0) == has_died


def check_delay(cell, expected):
    """Guarantee 7: the job does not start early, even after all other jobs have run."""
    if expected.live and expected.run_at and expected.run_at > cell.now:
        assert "x" not in cell.payloads_before(expected.run_at)


def cells():
    """CI crosses each main operation with every fourth feature, and shifts them for the next."""
    main = [name for name, row in OPERATIONS.items() if not row.in_lab]
    for operation, row in OPERATIONS.items():
        for number, feature in enumerate(FEATURES):
            in_ci = operation in main and (number - main.index(operation)) % 4 == 0
            marks = [] if in_ci else [pytest.mark.lab]
            yield pytest.param(row, FEATURES[feature], id=f"{operation}: {feature}", marks=marks)


@pytest.mark.parametrize(("operation", "feature"), list(cells()))
def test_cell(request, shards, operation, feature):
    if operation.needs_router:
        request.getfixturevalue("routed")
    cell = Cell(shards, feature, operation.job)
    try:
        cell.start()
        operation.apply(cell)
        check_views(cell, cell.expected)
        check_counts(cell, cell.expected)
        check_delay(cell, cell.expected)
        feature.check(cell, cell.expected)
        cell.end_jobs()
        cell.advance(3 * DAY)
        for client in shards.clients[: cell.shard + 1]:
            client.sweep()
        assert used_tables(shards, shards.tables - QUEUE_TABLES) == []
        cell.drop_queues(cell.shard)
        cell.drop_limits()
        cell.client.sweep()
        assert used_tables(shards, shards.tables) == []
    except BaseException:
        # The remains of this cell must not fail the next one.
        for shard, conn in enumerate(shards.conns):
            cell.drop_queues(shard)
            for table in used_tables(shards, shards.tables):
                conn.execute(f"delete from pgq_sql.{table}")
        raise


@pytest.mark.core
def test_every_function_that_can_change_a_job_is_an_operation(conn):
    query = """
        select i.name from pgq_sql._interface() i join pg_proc p on p.proname = i.name
        where p.pronamespace = 'pgq_sql'::regnamespace and p.provolatile = 'v'
          and not 'observer' = any (i.capabilities)"""
    listed = {name for row in OPERATIONS.values() for name in row.functions}
    listed |= {name for names in OTHER_FUNCTIONS.values() for name in names.split()}
    assert_lists(
        "tests/harness/lifecycle/operations.py", listed, {name for (name,) in conn.execute(query)}
    )


@pytest.mark.parametrize(("function", "kind"), [("enqueue", "job"), ("create_queue", "queue")])
@pytest.mark.core
def test_every_argument_and_option_belongs_to_a_feature(conn, function, kind):
    query = f"""
        select unnest(p.proargnames[:p.pronargs] || pgq_sql._{kind}_option_names())
        from pg_proc p where p.oid = 'pgq_sql.{function}'::regproc"""
    used = {"queue", "options"} | ({"payload"} if kind == "job" else QUEUE.keys())
    for feature in FEATURES.values():
        arguments = getattr(feature, kind)
        used |= {
            *arguments,
            *arguments.get("options", ()),
            *(feature.links if kind == "job" else ()),
        }
    assert_lists(
        "FEATURES in tests/harness/lifecycle/features.py",
        used,
        {name for (name,) in conn.execute(query)},
    )
