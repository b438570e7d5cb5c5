"""A script reads the output of `pgq create`, `pgq stats` and a dry run of `pgq redrive`."""

import json
import subprocess

from pgq_sql import Client


def pgq(*arguments):
    return subprocess.check_output(["pgq", *arguments], text=True)


assert json.loads(pgq("create", "letters", "--json"))["made"] is True
with Client() as client:
    client.create_queue("q", max_attempts=1, dead_letter_queue="letters")
    client.enqueue("q", {})
    (job,) = client.claim("q", "me")
    client.retry(job.job_id, job.token, error="failed")
    (letter,) = client.list_jobs(queue="letters")

(stats,) = json.loads(pgq("stats", "q", "--json"))
assert stats["dead"] + stats["dead_letters"]["count"] == 1

_heading, row = pgq("redrive", "--letters", "letters", "--dry-run").splitlines()
assert row.split() == [str(letter.job_id), "q"]
