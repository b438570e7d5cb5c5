"""The control loop measures from the commit, and does not wake the queue's consumers."""

import time

from psycopg import sql

from harness.load.control_loop import ControlLoop


def test_the_extra_wait_begins_at_the_commit(conn, database):
    with ControlLoop(database).listening() as control, conn.transaction():
        control.announce(conn, [7])
        time.sleep(0.1)
        before_commit = time.monotonic()

    early, late = (control.extra_waits({7: at})[0] for at in (before_commit, time.monotonic()))
    assert early < 0 < late


def test_an_idle_consumer_receives_only_the_notification_of_the_enqueue(client, connect, database):
    consumer, producer = connect(), connect()
    channel = client.wait_begin("q", conn=consumer)
    consumer.execute(sql.SQL("listen {}").format(sql.Identifier(channel)))

    with ControlLoop(database).listening() as control:
        control.announce(producer, [1])
        with producer.transaction():
            client.enqueue("q", conn=producer)
            control.announce(producer, [2])

    assert [one.channel for one in consumer.notifies(timeout=0.5)] == [channel]
