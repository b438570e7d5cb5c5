"""The simulated delays of the benchmarks and the lab."""

import random
import socket
import sys

import pytest

from bench.harness.delays import LOOPBACK, Delays

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the relay uses epoll")
DELAYS = Delays(round_trip_ms=1)


def test_relay_delivers_more_than_the_sockets_buffer_and_then_the_end():
    data = random.Random(1).randbytes(10_000_000)
    with (
        socket.create_server((LOOPBACK, 0)) as listener,
        DELAYS.loopback_port(listener.getsockname()[1]) as port,
        socket.create_connection((LOOPBACK, port)) as client,
        listener.accept()[0] as server,
    ):
        for sender, receiver in (client, server), (server, client):
            sender.sendall(data)
            sender.shutdown(socket.SHUT_WR)
            with receiver.makefile("rb") as stream:
                assert stream.read() == data


def test_relay_disconnects_each_client_of_a_server_that_is_down(tmp_path):
    with DELAYS.socket_directory(str(tmp_path), 5432) as directory:
        for _ in range(2):
            with socket.socket(socket.AF_UNIX) as client:
                client.connect(f"{directory}/.s.PGSQL.5432")
                assert client.recv(1) == b""
