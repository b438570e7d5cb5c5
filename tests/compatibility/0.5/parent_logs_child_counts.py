"""A handler in two parts gets its second run, also if the first one has counted ended children."""

from pgq_sql import Client, Worker

client = Client()
events = []


def export(job):
    if job.children is not None:
        events.append("merged")
        return
    client.enqueue("pages", 1, parent_id=job.job_id)
    events.append(client.child_counts([job.job_id])[0].unfinished)
    client.pop("pages")  # stands for a quick worker
    events.append(client.child_counts([job.job_id])[0].unfinished)


client.create_queue("exports")
client.create_queue("pages")
client.enqueue("exports", {})
Worker(client, {"exports": export}).run(until_idle=True)
assert events == [1, 0, "merged"], events
