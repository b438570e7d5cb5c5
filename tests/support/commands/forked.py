"""Runs a Python program in a fork of a process that has already imported the libraries.

The command has its own environment, streams and exit code, without a second of start-up time.
"""

import multiprocessing
import os
import runpy
import sys
import tempfile
import warnings
from contextlib import contextmanager
from functools import cache
from multiprocessing import forkserver
from pathlib import Path
from types import ModuleType
from unittest.mock import patch

CONTEXT = multiprocessing.get_context("forkserver")
CONTEXT.set_forkserver_preload(["support.commands.preload"])


@cache
def _start_fork_server():
    # Before Python 3.12.8, the fork server does not use this process's sys.path for its imports.
    paths = [str(Path(__file__).parents[2]), os.environ.get("PYTHONPATH")]
    with patch.dict(os.environ, PYTHONPATH=os.pathsep.join(filter(None, paths))):
        forkserver.ensure_running()


@contextmanager
def start_module(module, arguments, folder, *, text="", cwd, env):
    """Yield the command's process, and kill it afterwards if it still runs.

    `module` is a name as for `python -m`, the `Path` of a script, or "-c" before a line of code.
    Its streams are the files stdin, stdout and stderr in `folder`.
    """
    streams = [Path(folder, name) for name in ("stdin", "stdout", "stderr")]
    for path, content in zip(streams, (text, "", ""), strict=True):
        path.write_text(content, "utf-8")
    _start_fork_server()
    process = CONTEXT.Process(target=_main, args=(module, arguments, streams, cwd, env))
    process.start()
    try:
        yield process
    finally:
        process.kill()
        process.join()
        process.close()


def run_module(module, arguments, *, text, cwd, env, timeout=None):
    """Return the command's exit code, standard output and standard error.

    The exit code is None if the command had to be killed after `timeout` seconds.
    """
    with (
        tempfile.TemporaryDirectory() as folder,
        start_module(module, arguments, folder, text=text or "", cwd=cwd, env=env) as process,
    ):
        process.join(timeout)
        out, err = (Path(folder, name).read_text("utf-8") for name in ("stdout", "stderr"))
        return process.exitcode, out, err


def _main(module, arguments, streams, cwd, env):
    for descriptor, path in enumerate(streams):
        os.dup2(os.open(path, os.O_RDWR), descriptor)
    sys.stdin = os.fdopen(0, encoding="utf-8", closefd=False)
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(env)
    sys.argv = [str(module), *arguments]
    if isinstance(module, Path):
        sys.path.insert(0, str(module.parent))
        runpy.run_path(str(module), run_name="__main__")
    elif module == "-c":
        # As with `python -c`, the main module has no file that a child process would import.
        sys.path.insert(0, str(cwd))
        main = sys.modules["__main__"] = ModuleType("__main__")
        exec(sys.argv.pop(1), vars(main))
    else:
        warnings.simplefilter("error")
        runpy.run_module(module, run_name="__main__", alter_sys=True)
