"""Tasks that were written for Celery retry, return results and raise their exceptions."""

from pgq_sql import Client
from pgq_sql.celery import App, AsyncResult, shared_task
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain, eager

client = Client()
tasks = Tasks(client)
app = App(tasks, queues=["bulk"])


@app.task(bind=True, autoretry_for=(OSError,), retry_backoff=True)
def send_receipt(self, order_id):
    if self.request.retries < 2:
        raise OSError("the mail server is down")
    return [order_id, self.request.retries]


@shared_task
def divide(a, b):
    return a / b


tasks.create_queues()
receipt = send_receipt.apply_async((7,), queue="bulk", countdown=60, task_id="receipt-7")
failed = divide.delay(1, b=0)
assert receipt.state == "PENDING"
drain(client, tasks, with_scheduled=True)

assert AsyncResult("receipt-7").get(timeout=30) == [7, 2]
assert (receipt.state, failed.state) == ("SUCCESS", "FAILURE")
assert isinstance(failed.get(timeout=30, propagate=False), ZeroDivisionError)
assert len(client.list_jobs(state="dead")) == 1

with eager(with_scheduled=True, reraise=True):
    assert divide.delay(6, 3).get() == 2
