"""The command line where Windows differs, imitated. `make lab ARGS=windows` uses a real Python."""

import io
import json
import ntpath
import os
import sys
from types import SimpleNamespace

import pytest
import typer.core

from pgq_sql import cli
from pgq_sql.cli import _app
from pgq_sql.cli._input import payloads

PAYLOAD = ["$$5", "10%% off", "$HOME %HOME%"]


def run(entry_point):
    with pytest.raises(SystemExit) as exited:
        entry_point()
    assert not exited.value.code


@pytest.mark.parametrize("entry_point", [cli.main, cli.app], ids=["main", "app"])
def test_arguments_are_not_expanded(client, database, conn, monkeypatch, tmp_path, entry_point):
    monkeypatch.setattr(typer.core, "os", SimpleNamespace(**vars(os) | {"name": "nt"}))
    monkeypatch.setattr(os.path, "expandvars", ntpath.expandvars)
    monkeypatch.setattr(sys, "excepthook", sys.excepthook)  # Typer replaces it
    monkeypatch.setenv("PGQ_DSN", database)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "orders.py").touch()

    for arguments in (["enqueue", "q", json.dumps(PAYLOAD)], ["subscribe", "orders.*", "q"]):
        monkeypatch.setattr(sys, "argv", ["pgq", *arguments])
        run(entry_point)

    assert conn.execute("select payload from pgq_sql.jobs").fetchall() == [(PAYLOAD,)]
    assert conn.execute("select pattern from pgq_sql.subscriptions").fetchall() == [("orders.*",)]


def test_the_sql_script_keeps_its_line_ends(monkeypatch):
    """A carriage return would become part of each function's body."""
    written = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(written, "cp1252", newline="\r\n"))
    run(lambda: _app.run_program(["sql"], None))
    assert written.getvalue().endswith(b"\ncommit;\n")
    assert b"\r" not in written.getvalue()


@pytest.mark.parametrize("waiting", [0, 3])
def test_unread_input_in_a_pipe(monkeypatch, waiting):
    reader, writer = os.pipe()
    with open(reader) as stdin, open(writer, "w"):
        monkeypatch.setattr(payloads, "sys", SimpleNamespace(platform="win32", stdin=stdin))
        monkeypatch.setitem(sys.modules, "msvcrt", SimpleNamespace(get_osfhandle=int))
        peek = {reader: (waiting, 0)}.get
        monkeypatch.setitem(sys.modules, "_winapi", SimpleNamespace(PeekNamedPipe=peek))
        assert payloads._stdin_has_input() is bool(waiting)
