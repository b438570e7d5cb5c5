"""With warnings as errors, changed values, methods and hidden jobs are rejected."""

import os
import warnings
from datetime import timedelta

import psycopg
import pytest
from pydantic import BaseModel, Field

from pgq_sql import Client, InvalidArgument, InvalidState, ResultNotKept
from pgq_sql.tasks import Tasks
from pgq_sql.testing import assert_not_enqueued, drain

warnings.simplefilter("error", UserWarning)
client = Client()
tasks = Tasks(client)


class Login(BaseModel):
    token: str = Field("", exclude=True)


class Mailer:
    def send(self) -> None:
        pass


@tasks.task()
def log_in(names) -> Login:
    return Login(token=names[0])


with pytest.raises(TypeError):
    tasks.task()(Mailer.send)

with client, psycopg.connect(os.environ["PGQ_DSN"]) as conn:
    client.create_queue("default", keep_done=timedelta(hours=1))
    with pytest.raises(InvalidArgument):
        log_in.enqueue(("ada",))
    job = log_in.using(conn=conn).enqueue(["ada"])
    with pytest.raises(InvalidState):
        assert_not_enqueued(client)
    conn.commit()
    assert drain(client, tasks, reraise=True).acked == 1
    with pytest.raises(ResultNotKept):
        job.result(0)
