"""A script reads numbers and control characters from `pgq`, and counts dead jobs."""

import json
import subprocess

from pgq_sql import Client


def pgq(*arguments):
    return subprocess.check_output(["pgq", *arguments], text=True)


payload = {"price": 19.90, "small": 1e-7, "id": 2**70, "text": "a\nb\x1b\x7f\x9b\u202e"}
with Client() as client:
    client.create_queue("letters")
    client.create_queue("q", max_attempts=1, dead_letter_queue="letters")
    client.enqueue("q", payload)
    (listed,) = json.loads(pgq("jobs", "q", "--json"))
    assert listed["payload"] == payload
    assert len(pgq("jobs", "q").splitlines()) == 2

    (job,) = client.claim("q", "me")
    client.retry(job.job_id, job.token, error="failed")

# A dead letter is a job of the other queue, not a dead job.
assert json.loads(pgq("stats", "q", "--json"))[0]["dead"] == 0
heading, row = pgq("stats", "q").splitlines()
assert row.split()[heading.split().index("dead")] == "0"
assert pgq("dead", "q") == ""
assert json.loads(pgq("dead", "q", "--json")) == []
assert json.loads(pgq("redrive", "--queue", "q", "--json")) == []
assert json.loads(pgq("discard", "--queue", "q", "--yes", "--json")) == {"discarded": 0}
assert len(json.loads(pgq("redrive", "--letters", "letters", "--json"))) == 1
