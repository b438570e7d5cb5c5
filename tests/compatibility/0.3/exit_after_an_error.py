"""After a fatal error, `pgq worker` exits although the application has a thread that never ends."""

import subprocess
from pathlib import Path

Path("shop.py").write_text("""
import threading

threading.Thread(target=threading.Event().wait, name="metrics").start()
HANDLERS = {"q": print}
""")
for arguments, status in (["shop:HANDLERS", "--schema=missing"], 1), (["shop:MISSING"], 2):
    command = ["pgq", "worker", *arguments, "--drain-timeout=0s"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=25, check=False)
    assert done.returncode == status, done.stderr
    assert "threads still running: metrics" in done.stderr
