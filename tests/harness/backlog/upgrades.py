"""Incidents that begin on the previous release's schema, which is then upgraded."""

import statistics
import time
from functools import partial

from bench.harness.baseline import extract_old_package
from harness.backlog.incidents import FRESH_JOBS, GROUPS, SECONDS, Incident, fill_expired
from harness.backlog.stage import (
    FOLLOW_UPS,
    HEALTHY_JOBS,
    LONGEST_DELAY,
    MAX_MEDIAN_DELAY,
    MEDIAN_DELAY,
)
from support.install import plain_sql
from support.install.install_methods import INSTALL_METHODS, NEWEST, psql
from support.install.upgrade import PREVIOUS
from support.postgres.servers import ROOT

SECONDS_BEFORE = 2
MAX_RECOVERY = 300
MAX_DELAY = 35
"""A claim that began before the upgrade can last until the worker's timeout of 30 seconds."""

MIGRATION_SECONDS = "seconds of the migration"
EARLIER_DELAY = "longest delay of healthy jobs before the migration in seconds"

COUNT_MISPLACED = """
select count(*)
from generate_series(%s::bigint, %s::bigint) as enqueued (id)
  left join (
    select id, count(*) as copies
    from (
      select id from pgq_sql.job
      union all select id from pgq_sql.dead_job
      union all select job_id from pgq_sql.done_jobs) as stored
    group by id) as found using (id)
where found.copies is distinct from 1"""


def by_alembic(stage):
    INSTALL_METHODS["application, psycopg"].migrate(
        stage.worker_dsn, PREVIOUS, NEWEST, stage.folder
    )


def by_plain_file(stage):
    psql(stage.worker_dsn, "--single-transaction", "-f", "-", text=plain_sql.upgrade().decode())


def groups_behind_retries(migrate, stage, jobs):
    backlog = stage.fill("retry", jobs, groups=GROUPS)
    hidden = stage.enqueue("succeed")
    upgrade(stage, migrate, range(backlog[0], hidden + 1), lambda: stage.count_done([hidden]))
    stage.require(
        stage.count_started(backlog) == len(GROUPS), "a group did not start exactly one job"
    )


def expiry_with_fresh_jobs(migrate, stage, jobs):
    expired = fill_expired(stage, jobs)
    fresh = stage.fill("succeed", FRESH_JOBS)
    ids = range(expired[0], fresh[-1] + 1)
    upgrade(stage, migrate, ids, lambda: not stage.has_jobs(ids))
    dead = stage.value("select count(*) from pgq_sql.dead_job")
    follow_ups = stage.value("select count(*) from pgq_sql.jobs where queue = %s", FOLLOW_UPS)
    stage.require(dead == follow_ups == jobs, "an expired job did not get exactly one follow-up")
    stage.require(not stage.count_started(expired), "an expired job ran")
    stage.require(stage.count_done(fresh) == len(fresh), "a fresh job did not succeed")


def upgrade(stage, migrate, ids, has_ended):
    """Migrates during the incident of the jobs `ids`, waits for its end, and checks all jobs."""
    previous = stage.folder / "previous"
    previous.mkdir()
    with stage.working(extract_old_package(previous, PREVIOUS)) as healthy:
        stage.observe(SECONDS_BEFORE)
        stage.require(not has_ended(), "the incident ended before the upgrade")
        began = time.time()
        migrate(stage)
        migrated = time.time()
        stage.add_worker(ROOT / "python")
        recovery = stage.observe(MAX_RECOVERY, until=has_ended)
        stage.observe(SECONDS - recovery)
        stage.await_job_of_each_worker()
    earlier = {job_id: at for job_id, at in healthy.items() if at < migrated}
    later = {job_id: at for job_id, at in healthy.items() if at >= migrated}
    delays = stage.delays(later)
    stage.figures |= {
        MIGRATION_SECONDS: round(migrated - began, 1),
        "seconds from the migration to the end of the incident": round(recovery, 1),
        HEALTHY_JOBS: len(healthy),
        EARLIER_DELAY: round(max(stage.delays(earlier)), 3),
        MEDIAN_DELAY: round(statistics.median(delays), 3),
        LONGEST_DELAY: round(max(delays), 3),
    }
    require = stage.require
    require(stage.value("select pgq_sql.schema_version()") == NEWEST, "the schema is not upgraded")
    require(has_ended(), "the incident did not end in time")
    require(not stage.value(COUNT_MISPLACED, ids[0], ids[-1]), "a job is lost or stored twice")
    require(all(len(times) == 1 for times in stage.starts().values()), "a job ran twice")
    require(stage.count_done(healthy) == len(healthy), "a healthy job did not succeed")
    require(statistics.median(delays) < MAX_MEDIAN_DELAY, "the median delay reached its limit")
    require(max(delays) < MAX_DELAY, "the longest delay reached its limit")


UPGRADES = {
    "groups-alembic": Incident(partial(groups_behind_retries, by_alembic)),
    "groups-plain": Incident(partial(groups_behind_retries, by_plain_file)),
    "expiry-alembic": Incident(partial(expiry_with_fresh_jobs, by_alembic)),
    "expiry-plain": Incident(partial(expiry_with_fresh_jobs, by_plain_file)),
}
