"""A class groups tasks, whose first parameter is an ordinary argument."""

from pgq_sql import Client
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client)
sent = []


class Mails:
    @tasks.task()
    def welcome(self, to: str) -> None:
        sent.append(to)

    @tasks.task()
    def remind(to):  # noqa: N805
        sent.append(to)


with client:
    client.create_queue("default")
    Mails.welcome.enqueue(None, "ada")
    Mails().remind.enqueue("bob")
    assert drain(client, tasks, reraise=True).acked == 2
    assert sent == ["ada", "bob"]
