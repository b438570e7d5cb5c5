"""The pattern of each error group selects only its own jobs, with and without causes."""

from pgq_sql import Client

GROUP = "ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)"

client = Client()
client.create_queue("feeds")
for error in (GROUP, GROUP, f"{GROUP}: OSError: down", f"{GROUP}: KeyError: 'id'"):
    client.dead_letter_job(client.enqueue("feeds").job_id, error)

groups = client.count_dead_by_error("feeds")
sizes = [len(client.change_jobs("discard", {"error_pattern": one.pattern})) for one in groups]
assert sizes == [2, 1, 1], sizes
