"""`pgq worker` reports no crash for a signal that the application handles."""

import signal
import subprocess
from pathlib import Path

from pgq_sql import Client

signal.signal(signal.SIGABRT, lambda *_: print("handled"))
HANDLERS = {"q": lambda _: signal.raise_signal(signal.SIGABRT)}

if __name__ == "__main__":
    with Client() as client:
        client.create_queue("q")
        client.enqueue("q")
    here = Path(__file__)
    command = ["pgq", "worker", f"{here.stem}:HANDLERS", "--until-idle"]
    ended = subprocess.run(command, cwd=here.parent, capture_output=True, text=True, check=True)
    assert "handled" in ended.stdout, ended.stdout
    assert "Fatal" not in ended.stderr, ended.stderr
