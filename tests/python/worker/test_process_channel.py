"""The messages, job rows and flag that pass between the worker and a child."""

import os
import pickle
import socket
from concurrent.futures import ThreadPoolExecutor
from dataclasses import fields, replace
from datetime import UTC, datetime, timedelta, timezone
from zoneinfo import ZoneInfo

import pytest

from pgq_sql import Job
from pgq_sql.worker._process._channel import Channel, SharedFlag
from pgq_sql.worker._process._rows import from_row, key_of, to_row
from pgq_sql.worker._runtime._encoded import Encoded


@pytest.fixture
def ends():
    first, second = socket.socketpair()
    with first, second:
        yield first, second


def test_messages_of_any_size_arrive_in_order_and_before_the_end(ends):
    sender, receiver = map(Channel, ends)
    messages = [("log", "x" * size) for size in (0, 1, 65_500, 3_000_000, 2)]

    def send():
        for message in messages:
            sender.send(*message)
        sender.close()

    with ThreadPoolExecutor(1) as executor:
        executor.submit(send)
        assert [receiver.receive() for _ in messages] == messages
    with pytest.raises(EOFError):
        receiver.receive()


def test_a_partial_message_does_not_block_a_receive_with_a_timeout(ends):
    first, second = map(Channel, ends)
    first.send("ready")
    for byte in ends[1].recv(100):
        assert second.receive(0) is None
        ends[0].sendall(bytes([byte]))
    assert second.receive(0) == ("ready",)


@pytest.mark.parametrize("has_memfd", [True, False])
def test_the_flag_is_shared(monkeypatch, has_memfd):
    if not has_memfd:
        monkeypatch.delattr(os, "memfd_create", raising=False)
    with SharedFlag.new_file() as file:
        first, second = SharedFlag(file.fileno()), SharedFlag(file.fileno())
    assert not second
    first.set(True)
    assert second


@pytest.mark.parametrize("zone", [UTC, ZoneInfo("Europe/Berlin"), timezone(timedelta(hours=-3))])
@pytest.mark.parametrize("headers", [None, Encoded("{}")])
def test_a_row_keeps_every_field(zone, headers):
    repeated_hour = datetime(2025, 10, 26, 2, 30, 0, 1, zone, fold=1)
    job = replace(
        Job(*range(len(fields(Job)))),
        payload=Encoded("null"),
        headers=headers,
        run_at=datetime.max.replace(tzinfo=UTC),
        **dict.fromkeys(("enqueued_at", "lease_until", "observed_at"), repeated_hour),
    )
    row = pickle.loads(pickle.dumps(to_row(job)))
    assert repr(Job(*from_row(row, Encoded))) == repr(job)
    assert key_of(row) == (job.job_id, job.token)
