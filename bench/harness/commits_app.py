"""What the workers of the scenarios `commits` run: a no-op handler, or the README's task."""

import os
from datetime import timedelta

from pgq_sql import Client
from pgq_sql.tasks import Tasks, current_job

handlers = {os.environ["BENCH_QUEUE"]: lambda _: None}
tasks = Tasks(Client())


@tasks.task(name="send_receipt", queue="q1", timeout=timedelta(minutes=5))
def send_receipt(order: int) -> None:
    """Count the effect, and record the attempt that had it."""
    job = current_job()
    with job.transaction() as conn:
        conn.execute(
            "update orders set receipts = receipts + 1, attempt = %s where id = %s",
            [job.attempt, order],
        )
