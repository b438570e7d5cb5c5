"""Runs a folder's wsgi.py under uWSGI or gunicorn, and sends requests to it."""

import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from support.postgres.servers import wait_until
from support.worker.resources import WAIT_TIMEOUT

PROCESSES = 2
SOCKET = "http.socket"
UWSGI = shutil.which("uwsgi", path=Path(sys.executable).parent)
"""The program must embed the interpreter of this environment."""


def _uwsgi(*options):
    application = ["--module=wsgi", "--need-app", f"--home={sys.prefix}"]
    processes = ["--master", f"--processes={PROCESSES}"]
    return [UWSGI, f"--http-socket={SOCKET}", *application, *processes, *options]


def _gunicorn(kind, *options, module="wsgi"):
    processes = [f"--worker-class={kind}", f"--workers={PROCESSES}"]
    return [sys.executable, "-m", "gunicorn", f"--bind=unix:{SOCKET}", *processes, *options, module]


PATCHED_LATE = "gunicorn gevent `--preload`"
COMMANDS = {
    "uWSGI defaults": _uwsgi(),
    "uWSGI `--threads`": _uwsgi("--threads=4"),
    "uWSGI `--lazy-apps`": _uwsgi("--lazy-apps"),
    "uWSGI `--py-call-osafterfork`": _uwsgi("--py-call-osafterfork"),
    "gunicorn sync": _gunicorn("sync"),
    "gunicorn sync `--preload`": _gunicorn("sync", "--preload"),
    "gunicorn gthread": _gunicorn("gthread", "--threads=4"),
    "gunicorn gthread `--preload`": _gunicorn("gthread", "--threads=4", "--preload"),
    "gunicorn gevent": _gunicorn("gevent"),
    PATCHED_LATE: _gunicorn("gevent", "--preload"),
    "gunicorn gevent `--preload`, patched first": _gunicorn(
        "gevent", "--preload", module="patched"
    ),
}

_PATCHED = """\
from gevent import monkey
monkey.patch_all()
from wsgi import application
"""


@contextmanager
def running(command, log, environ):
    """Run a program in the folder of its log, and kill it with its children afterwards."""
    with log.open("w") as output:
        process = subprocess.Popen(
            command,
            cwd=log.parent,
            env=os.environ | environ,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            process_group=0,
        )
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@contextmanager
def serving(name, log, environ):
    """Run a web server in the folder of its log. The block begins when each process answers."""
    folder, answered = log.parent, set()
    (folder / "patched.py").write_text(_PATCHED)
    (folder / SOCKET).unlink(missing_ok=True)

    def is_ready():
        assert server.poll() is None, log.read_text()
        with suppress(FileNotFoundError, ConnectionRefusedError):  # it is not listening yet
            answered.add(request(folder, "/pid"))
        return len(answered) >= PROCESSES

    # gunicorn creates a control socket in the home directory.
    with running(COMMANDS[name], log, environ | {"HOME": str(folder)}) as server:
        wait_until(is_ready, WAIT_TIMEOUT, message=f"the processes of {name}")
        yield


def request(folder, path, body=None):
    """Return the body of a successful response. A request with a body is a POST of JSON."""
    with closing(http.client.HTTPConnection("localhost")) as web:
        web.sock = socket.socket(socket.AF_UNIX)
        web.sock.settimeout(WAIT_TIMEOUT)
        web.sock.connect(str(folder / SOCKET))
        if body is None:
            web.request("GET", path)
        else:
            web.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        response = web.getresponse()
        if response.status >= 300:
            raise http.client.HTTPException(f"{path} has the status {response.status}")
        return response.read()
