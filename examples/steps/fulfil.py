"""Fulfils an order in steps: charges it once, waits for an approval, and ships it."""

from datetime import timedelta
from functools import partial

from pgq_sql import Client, Retry, SignalTimeout
from pgq_sql.tasks import Tasks, current_job

client = Client()  # connects to PGQ_DSN
tasks = Tasks(client)


def charge(order_id: int) -> str:
    """Simulate a payment service, and return the id of the charge."""
    print(f"charged order {order_id}")
    return f"charge-{order_id}"


def ship(order_id: int, approver: str) -> None:
    """Simulate a warehouse that fails at the first attempt."""
    if current_job().attempt == 1:
        print("the warehouse is unavailable")
        raise Retry(timedelta(0))
    print(f"shipped order {order_id}, approved by {approver}")


@tasks.task(queue="fulfilment", timeout=timedelta(minutes=5))
def fulfil(order_id: int) -> None:
    """Start three times: at first, after the signal, and after the failure."""
    job = current_job()
    charge_id = job.step("charge", partial(charge, order_id))
    try:
        approval = job.wait_for("approved", timeout=timedelta(days=3))
    except SignalTimeout:
        job.step("refund", lambda: print(f"refunded {charge_id}"))
    else:
        job.step("ship", partial(ship, order_id, approval["by"]))


if __name__ == "__main__":
    with client:
        tasks.create_queues()
        job_id = fulfil.enqueue(7).job_id
        tasks.worker().run(until_idle=True)
        print("the worker has exited, and the job waits")
        print("signal:", client.signal(job_id, "approved", {"by": "ada"}))
        tasks.worker().run(until_idle=True)
