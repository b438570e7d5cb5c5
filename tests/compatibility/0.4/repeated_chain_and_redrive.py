"""A chain with an external id does its work once if it is repeated and then repaired."""

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
effects, is_down = [], True


@tasks.task(max_attempts=1)
def charge() -> None:
    if is_down:
        raise ConnectionError("the payment service is down")
    effects.append("charge")


@tasks.task(on_dead="cancel")
def ship() -> None:
    effects.append("ship")


tasks.create_queues()
chain = ship.using(children=[charge.prepare()], external_id="order-7")
first = chain.enqueue()
drain(client, tasks)
is_down = False
chain.enqueue()
drain(client, tasks)
client.restore_job(first.job_id)
client.redrive(queue="default")
drain(client, tasks)
assert effects == ["charge", "ship"], effects
