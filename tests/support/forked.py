"""Runs `python -m MODULE` in a fork of a process that has already imported the libraries.

The command has its own environment, streams and exit code, without a second of start-up time.
"""

import multiprocessing
import os
import runpy
import sys
import tempfile
import warnings
from pathlib import Path

CONTEXT = multiprocessing.get_context("forkserver")
CONTEXT.set_forkserver_preload(
    [
        "alembic.config",
        "asyncpg",
        "pgq_sql.cli",
        "pgq_sql.cli._migrate",
        "pgq_sql.cli._worker",
        "psycopg2",
        "pytest",  # multiprocessing imports the parent's main module in each child.
        "sqlalchemy.ext.asyncio",
    ]
)


def run_module(module, arguments, *, text, cwd, env):
    """Return the command's exit code, standard output and standard error."""
    with tempfile.TemporaryDirectory() as folder:
        stdin, stdout, stderr = streams = [Path(folder, str(number)) for number in range(3)]
        stdin.write_text(text or "", "utf-8")
        process = CONTEXT.Process(target=_main, args=(module, arguments, streams, cwd, env))
        process.start()
        process.join()
        code = process.exitcode
        process.close()
        return code, stdout.read_text("utf-8"), stderr.read_text("utf-8")


def _main(module, arguments, streams, cwd, env):
    for descriptor, path in enumerate(streams):
        os.dup2(os.open(path, os.O_RDWR | os.O_CREAT), descriptor)
    sys.stdin = os.fdopen(0, encoding="utf-8", closefd=False)
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(env)
    warnings.simplefilter("error")
    sys.argv = [module, *arguments]
    runpy.run_module(module, run_name="__main__", alter_sys=True)
