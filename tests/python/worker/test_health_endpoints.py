"""`serve_health`."""

import socket
import subprocess
import sys

import pytest

from pgq_sql import Client, InvalidArgument, Worker
from pgq_sql.health import _Request, _Server, serve_health
from support.postgres.servers import wait_until
from support.worker.probes import probe
from support.worker.workers import NEVER, PROGRAM_TIMEOUT, running


@pytest.fixture
def worker(tmp_path):
    """A worker whose database is unreachable."""
    return Worker(Client(f"host={tmp_path}"), {"q": print})


def test_outage_fails_only_readiness_and_hides_its_cause(worker, tmp_path, capsys):
    with serve_health(worker, 0) as port:
        assert probe(port, "/livez") == (503, '{"live": false, "ready": false, "abandoned": 0}')
        with running(worker):
            wait_until(lambda: str(tmp_path) in str(worker.health().problems))
            body = '{"live": true, "ready": false, "abandoned": 0}'
            assert probe(port, "/livez?verbose") == (200, body)
            assert probe(port, "/readyz") == (503, body)
            assert probe(port, "/livez", "HEAD") == (200, "")
            assert probe(port, "/")[0] == 404
    assert capsys.readouterr().err == ""


def test_slow_client_blocks_neither_probes_nor_a_restart(worker, monkeypatch):
    monkeypatch.setattr(_Request, "timeout", NEVER)
    with socket.socket() as slow:
        with serve_health(worker, 0) as port:
            slow.connect(("127.0.0.1", port))
            slow.sendall(b"GET /li")
            assert probe(port, "/livez")[0] == 503
        with serve_health(worker, port):
            assert probe(port, "/livez")[0] == 503


@pytest.mark.parametrize(("host", "port"), [("127.0.0.1", -1), ("127.0.0.1", 65536), ("", 0)])
def test_invalid_address(worker, host, port, monkeypatch):
    monkeypatch.setattr(_Server, "server_bind", lambda _: pytest.fail("tried to bind"))
    with pytest.raises(InvalidArgument), serve_health(worker, port, host=host):
        pass


FORK = """
import os, socket, sys
from pgq_sql import Client, Worker
from pgq_sql.health import serve_health

parent, child = socket.socketpair()
with serve_health(Worker(Client(), {"q": print}), 0) as port:
    if os.fork() == 0:
        parent.close()
        child.send(b".")
        child.recv(1)
        sys.exit()
    parent.recv(1)
socket.create_server(("127.0.0.1", port)).close()
parent.close()
print(os.wait()[1])
"""


def test_forked_child_does_not_keep_the_port():
    assert subprocess.check_output([sys.executable, "-c", FORK], timeout=PROGRAM_TIMEOUT) == b"0\n"
