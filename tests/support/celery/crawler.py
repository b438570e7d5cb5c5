"""An application whose tasks are in two queues. It uses the file `proceed` in its directory."""

from pathlib import Path

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks
from support.postgres.servers import wait_until

tasks = Tasks(Client())
app = App(tasks)


@app.task(bind=True, queue="pages")
def fetch(self, page):
    if not self.request.retries:
        raise self.retry(args=[page + 1], countdown=0, exc=OSError("down"))
    self.update_state(state="PROGRESS", meta={"page": page})
    wait_until(Path("proceed").exists, 60)
    return page


@app.task(queue="reports")
def report(customer):
    return customer
