"""Tasks with middleware run in a child process."""

from datetime import timedelta
from functools import partial
from pathlib import Path

from pgq_sql import Client
from pgq_sql.tasks import Tasks


def record(handler, job):
    Path("seen").write_text(job.headers["task"])
    return handler(job)


client = Client()
tasks = Tasks(client, middleware=[lambda handler: partial(record, handler)])


@tasks.task(keep_done=timedelta(hours=1))
def double(n: int) -> int:
    return 2 * n


if __name__ == "__main__":
    with client:
        client.create_queue("default")
        job = double.enqueue(21)
        assert tasks.worker(processes=1).run(until_idle=True).acked == 1
        assert job.result(0) == 42
        assert Path("seen").read_text() == "double"
