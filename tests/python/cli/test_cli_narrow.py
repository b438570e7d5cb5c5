"""Tables on a terminal of 80 columns."""

from datetime import timedelta

from support.commands.cli import pgq

NARROW = {"TTY_COMPATIBLE": "1", "NO_COLOR": "1", "COLUMNS": "80"}


def test_stats_keep_the_names_of_queues(database, client):
    client.create_queue("notifications")
    job = client.enqueue("notifications")
    out = pgq(database, "stats", env=NARROW).out
    assert "notifications" in out
    assert "retrying" in out
    assert "\N{HORIZONTAL ELLIPSIS}" not in out
    client.suspend(job.job_id)
    assert "suspended" in pgq(database, "stats", env=NARROW).out


def test_the_errors_of_retrying_jobs_are_whole(database, client):
    client.enqueue("q")
    (job,) = client.claim("q", "w")
    error = "ConnectionRefusedError: port 25 of mailhost"
    client.retry(job.job_id, job.token, error=error, delay=timedelta(hours=1))
    assert pgq(database, "jobs", "--by-error", env=NARROW).out.count("mailhost") == 2
