"""A handler that waits for its children through `child_counts` runs once."""

import time

from pgq_sql import Client, Worker

client = Client()
mails = []


def export(job):
    if job.children is None:
        client.enqueue_many("pages", [1, 2], parent_id=job.job_id)
    while client.child_counts([job.job_id])[0].unfinished:
        time.sleep(0.02)
    mails.append("ready")


client.create_queue("exports")
client.create_queue("pages")
client.enqueue("exports", {})
Worker(client, {"exports": export, "pages": lambda _: None}, concurrency=3).run(until_idle=True)
assert mails == ["ready"], mails
