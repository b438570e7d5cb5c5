"""The tasks and their schedule."""

from datetime import timedelta

from models import Order, Session
from sqlalchemy import func, select

from pgq_sql import AsyncClient
from pgq_sql.tasks import Failure, Tasks, async_current_job

client = AsyncClient()  # connects to PGQ_DSN
tasks = Tasks(client)


async def send_mail(to: str, text: str) -> None:
    """Replace this with a call to your mail service."""
    print(f"mail to {to}: {text}", flush=True)


@tasks.task(queue="mails", timeout=timedelta(minutes=5))
async def give_up(failure: Failure) -> None:
    """Record that the last attempt has failed."""
    async with Session.begin() as session:
        order = await session.get_one(Order, failure.arguments["order_id"], with_for_update=True)
        order.receipt = "failed"


@tasks.task(queue="mails", timeout=timedelta(minutes=5), on_failure=give_up)
async def send_receipt(order_id: int) -> str:
    """Mail an order's receipt, and return its text."""
    job, text = async_current_job(), f"receipt for order {order_id}"
    async with Session() as session:
        email = (await session.get_one(Order, order_id)).email
    job.set_progress({"mailing": email})
    await send_mail(email, text)  # no transaction waits for the mail service
    async with Session.begin() as session:
        order = await session.get_one(Order, order_id, with_for_update=True)
        order.receipt = "sent"
        await session.flush()
        await job.ack(conn=session, result=text)  # the job completes with this commit
    return text


@tasks.task(queue="mails", timeout=timedelta(minutes=5))
async def report() -> None:
    """Mail the number of orders."""
    async with Session() as session:
        count = await session.scalar(select(func.count(Order.id)))
    await send_mail("owner@example.com", f"orders: {count}")


tasks.schedule(report.prepare(), cron="0 3 * * *", timezone="Europe/Berlin")
