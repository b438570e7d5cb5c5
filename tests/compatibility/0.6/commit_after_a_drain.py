"""After a bare `session.begin()`, a commit after the drain keeps its work through a rollback."""

import os

import psycopg
from sqlalchemy import create_engine, text
from sqlalchemy.orm import Session

from pgq_sql import Client
from pgq_sql.testing import assert_not_enqueued, drain

engine = create_engine(
    "postgresql+psycopg://", creator=lambda: psycopg.connect(os.environ["PGQ_DSN"])
)

with Client() as client, engine.connect() as connection:
    client.create_queue("orders")
    connection.execute(text("create table orders (id integer)"))
    session = Session(connection, join_transaction_mode="create_savepoint")

    def store(job):
        session.execute(text("insert into orders values (:id)"), job.payload)

    session.begin()
    client.enqueue("orders", {"id": 7}, conn=session)
    assert drain(client, {"orders": store}, conn=session).acked == 1
    session.commit()

    session.rollback()
    assert session.scalars(text("select id from orders")).all() == [7]
    assert_not_enqueued(client, conn=session)
