"""Installs a Windows Python with this package, and runs it under Wine."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from contextlib import contextmanager
from pathlib import Path

from support.postgres.servers import ROOT, wait_until

PROGRAMS = ("wine", "micromamba", "ld")
VERSION = "3.12"
EXTRAS = "binary,django,tasks,web,worker"
# pip evaluates platform markers for this machine, so it would omit colorama and tzdata.
PACKAGES = ("asyncpg", "colorama", "fastapi", "pytest", "sqlalchemy[asyncio]", "tzdata")

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "pgq_sql" / "windows"
PYTHON, SITE, PREFIX = CACHE / "python", CACHE / "site", CACHE / "prefix"
TIMEOUT = 180


def install():
    """Set up Python and Wine unless they are cached, and install the working tree's package."""
    if not (PYTHON / "python.exe").exists():
        channel = ("--override-channels", "--channel=conda-forge")
        target = ("--platform=win-64", f"--prefix={PYTHON}")
        _call("micromamba", "create", "--yes", *channel, *target, f"python={VERSION}")
    if not PREFIX.exists():
        _call("wine", "winecfg", "-v", "win10", env=_environment())
    with tempfile.TemporaryDirectory() as folder:
        _add_missing_library(Path(folder))
        _call(sys.executable, "-m", "build", "--no-isolation", "--outdir", folder, ROOT)
        (wheel,) = Path(folder).glob("*.whl")
        shutil.rmtree(SITE, ignore_errors=True)
        platform = ("--platform=win_amd64", f"--python-version={VERSION}", "--only-binary=:all:")
        pip = (sys.executable, "-m", "pip", "install", "--no-compile", f"--target={SITE}")
        _call(*pip, *platform, f"{wheel}[{EXTRAS}]", *PACKAGES)


def _add_missing_library(folder):
    """Provide the function for random numbers that pydantic imports and that Wine 8 lacks."""
    exports = folder / "exports.def"
    exports.write_text("EXPORTS\nProcessPrng = advapi32.SystemFunction036\n")
    library = PYTHON / "bcryptprimitives.dll"
    _call("ld", "-m", "i386pep", "--shared", "--entry=0", "-o", library, exports)


def _call(*command, env=None):
    done = subprocess.run(command, env=env, capture_output=True, text=True)
    if done.returncode:
        raise SystemExit(f"{command[0]} failed:\n{done.stdout}{done.stderr}")


def _environment():
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    wine = {"WINEPREFIX": str(PREFIX), "WINEDEBUG": "-all", "LC_ALL": "C.UTF-8"}
    # Wine 8 crashes in the WMI query of `platform`, which has a fallback.
    wine["WINEDLLOVERRIDES"] = "wbemprox,winedbg.exe=d"
    return inherited | wine | {"PYTHONPATH": f"Z:{SITE}"}


def _start(arguments, stderr=subprocess.PIPE):
    # Under Wine, Python fails to start unless its standard streams are pipes.
    command = ["wine", PYTHON / "python.exe", *arguments]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": stderr}
    return subprocess.Popen(command, env=_environment(), **pipes)


@contextmanager
def services():
    """Keep Wine's services running. They hold the pipes of the program that has started them."""
    with _start(["-c", "import sys; print(flush=True); sys.stdin.read()"]) as process:
        process.stdout.readline()
        yield


def python(*arguments, stdin=b""):
    """Run Python and return the bytes of its output. It must succeed."""
    with _start(arguments) as process:
        try:
            out, err = process.communicate(stdin, TIMEOUT)
        finally:
            process.kill()
    assert process.returncode == 0, (out + err).decode(errors="replace")
    return out


@contextmanager
def until_ctrl_c(*arguments):
    """Run Python during a block, and yield a function that waits for a text in its output."""
    lines = []

    def output():
        return b"".join(lines).decode(errors="replace").replace("\r\n", "\n")

    def wait_for(text):
        wait_until(lambda: text in output() or not reader.is_alive(), TIMEOUT, message=text)
        assert text in output(), output()
        return output()

    with _start(arguments, subprocess.STDOUT) as process:
        reader = threading.Thread(target=lines.extend, args=[process.stdout], daemon=True)
        reader.start()
        try:
            yield wait_for
            process.send_signal(signal.SIGINT)  # Wine turns it into a console's Ctrl-C event
            assert process.wait(TIMEOUT) == 0, output()
        finally:
            process.kill()
            reader.join(TIMEOUT)
