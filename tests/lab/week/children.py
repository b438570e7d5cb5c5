"""Incidents of a worker with child processes. Each returns whether the manual holds."""

import re
from datetime import timedelta

import psycopg

from lab.week.incidents import PATIENCE, SHORT_TIMEOUT, begin
from support.worker.probes import probe

SECONDS_WITHOUT_CHILD = 30
"""After this time, a worker is not ready."""
SLOT_TIMEOUT = timedelta(seconds=25)
"""Longer than each of the first four retry delays, as the finding requires."""
FINDING = "failing jobs hold slots"


def statement_behind_lock(stage):
    def waiting():
        rows = stage.sql(
            "select pid from pg_stat_activity"
            " where datname = current_database() and wait_event = 'relation'"
        )
        seen.update(rows)
        return rows

    seen = set()
    stage.execute("create table sales as select 0 as n")
    with psycopg.connect(stage.dsn) as migration:
        migration.execute("create index on sales (n)")
        worker = begin(stage, "update", timeout=3 * SHORT_TIMEOUT)
        assert stage.until(lambda: waiting() and len(seen) >= 3), stage.output()
        stage.stop(worker)
        stage.until(lambda: not waiting(), PATIENCE)
    stage.deploy()
    stage.worker()
    return stage.until(stage.is_empty) and stage.sql("select n from sales") == [(1,)]


def repeated_timeouts(stage):
    def state():
        return stage.sql(f"select state from pgq_sql.get_job({stage.job_id('long')})")[0][0]

    begin(stage, "long", timeout=SLOT_TIMEOUT, name="call_webhook")
    # The finding compares attempts with their backoff, so no delay is skipped here.
    assert stage.wait(lambda: stage.count("start_long") == 4), stage.output()
    assert stage.wait(lambda: FINDING in stage.warnings(), PATIENCE), "no finding"
    states = set()

    def stays_until_next_attempt():
        has_started = stage.count("start_long") == 5
        states.add(state())
        assert FINDING in stage.warnings(), f"the finding ends while the job is {state()}"
        return has_started

    assert stage.wait(stays_until_next_attempt), stage.output()
    assert {"running", "scheduled"} <= states, states

    pause, _, suspend, resume, _, resume_jobs = stage.remedy("Jobs keep timing out")
    pause()
    assert stage.wait(lambda: state() != "running"), stage.output()
    suspend()
    resume()
    assert stage.enqueue("later"), stage.output()
    assert stage.until(lambda: stage.count("done_later")), stage.output()
    is_free = state() == "suspended" and FINDING not in stage.warnings()
    stage.repair()
    resume_jobs()
    return is_free and stage.until(stage.is_empty) and stage.count("done_long") == 1


def _is_located(stage, kind, function, **release):
    """Return whether a record of the job names the function, which the stored error must not do."""
    worker = begin(stage, kind, **release)
    assert stage.until(lambda: stage.sql("select from pgq_sql.job_errors")), stage.output()
    stage.stop(worker)
    errors = str(stage.sql("select error from pgq_sql.job_errors"))
    return (
        any(function in record for record in stage.records_of(kind, "INFO"))
        and function not in errors
    )


def location_of_timeout(stage):
    return _is_located(stage, "ask", "ask_supplier", timeout=3 * SHORT_TIMEOUT)


def location_of_segfault(stage):
    return _is_located(stage, "decode", "decode_image")


def hanging_replacement(stage):
    def is_ready():
        return _get(stage, "/readyz")[0] == 200

    stage.deploy(timeout=SHORT_TIMEOUT)
    assert stage.enqueue("block_imports"), stage.output()
    stage.worker("--health-port", "0")
    assert stage.until(lambda: stage.count("import_hangs") and stage.records_of("block_imports"))
    assert is_ready(), "an ordinary replacement fails the probe"

    def is_noticed():
        return not is_ready() and re.search(r"WARNING.* child process.* start", stage.output())

    if not stage.until(is_noticed, SECONDS_WITHOUT_CHILD + PATIENCE):
        return False
    stage.repair()
    has_recovered = stage.until(lambda: stage.is_empty() and is_ready())
    return has_recovered and stage.count("import_hangs") == 1  # the slow child was not killed


def shutdown_after_ack(stage):
    worker = begin(stage, "ack")
    assert stage.until(stage.is_empty), stage.output()
    stage.stop(worker)
    is_named = any("is acked" in record for record in stage.records_of("ack"))
    return is_named and not re.search("will run again(?!: 0)", stage.output())


def changed_files(stage):
    worker = begin(stage, "hang", "later", receipt="old")
    stage.deploy(receipt=None)
    _replace_child(stage, worker)
    is_explained = "files may have changed" in stage.output()
    stage.worker()
    return is_explained and stage.until(stage.is_empty) and stage.count("done_later") == 1


def switched_symlink(stage):
    stage.working_directory = current = stage.folder / "current"
    current.symlink_to(stage.folder)
    worker = begin(stage, "hang", "later")

    (new := stage.folder / "new").mkdir()
    (new / "app.py").write_text("raise RuntimeError('this is the new release')")
    current.unlink()
    current.symlink_to(new)
    _replace_child(stage, worker)
    return stage.count("done_later") == 1


def _replace_child(stage, worker):
    """Cancel the job that hangs, and wait until a new child runs a job or stops the worker."""
    stage.sql(f"select pgq_sql.cancel({stage.job_id('hang')})")
    assert stage.wait(lambda: stage.count("done_later") or not worker.is_alive()), stage.output()


def _get(stage, path):
    """Return the status and the body from the worker's endpoint."""
    return probe(int(re.search(rf"{path} on \S+ port (\d+)", stage.output())[1]), path)


CHILDREN = {
    "statement behind a lock": statement_behind_lock,
    "repeated timeouts": repeated_timeouts,
    "location of a timeout": location_of_timeout,
    "location of a segmentation fault": location_of_segfault,
    "hanging replacement": hanging_replacement,
    "shutdown after the ack": shutdown_after_ack,
    "changed files": changed_files,
    "switched symlink": switched_symlink,
}
