"""A consumer's claims expire a job in a queue without consumers, so that its dependent runs."""

import time
from datetime import timedelta

from pgq_sql import Client

with Client() as client:
    client.create_queue("approvals")
    client.create_queue("reminders")
    assert client.claim("reminders", "w") == []
    approval = client.enqueue("approvals", {}, expires_in=timedelta(milliseconds=100))
    reminder = client.enqueue("reminders", {}, depends_on=[approval.job_id], on_dead="run")
    deadline = time.monotonic() + 5
    while not (jobs := client.claim("reminders", "w")):
        assert time.monotonic() < deadline, "the approval did not expire"
        time.sleep(0.05)
    assert [job.job_id for job in jobs] == [reminder.job_id]
