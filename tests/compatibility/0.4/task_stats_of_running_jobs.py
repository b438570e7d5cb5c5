"""The run times of task_stats come from workers' reports, so both are null or neither is."""

from pgq_sql import Client

client = Client()
client.create_queue("mail")
client.enqueue("mail", {}, headers={"task": "send"})
client.claim("mail", "w")
(row,) = client.task_stats()
assert (row.avg_run, row.max_run) == (None, None)
