"""Encodings, line ends, layouts and sizes of payload input."""

import gzip
import io
import os
import sys
from itertools import product

import pytest
import typer

from pgq_sql.cli._input import lines, payloads
from support.commands.cli import UNREACHABLE, pgq
from support.install.install_methods import run


def test_encodings_and_line_ends(tmp_path):
    file = tmp_path / "jobs"
    encodings = ("utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")
    for encoding, mark, end in product(encodings, ("", "\ufeff"), ("\n", "\r\n", "\r")):
        file.write_bytes(f'{mark}"ë😀\u2028"{end} {end}{mark}2'.encode(encoding))
        assert list(lines.numbered_lines(str(file))) == [(1, '"ë😀\u2028"'), (3, "2")]


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b'1\r\r"Zo\xeb"', "stdin is not text in UTF-8"),
        ("1\n22".encode("utf-16")[:-1], "stdin is not text in UTF-8, UTF-16"),
        (gzip.compress(b"1", mtime=0), "decompress it"),
        ("[\n  1\n]", "Each line must hold one whole JSON value"),
        ("1\n\n{},", "line 3: not JSON: Extra data at column 3"),
    ],
)
def test_messages_name_the_cause(data, message):
    result = pgq(UNREACHABLE, "enqueue", "q", "--many", "-", text=data, fails=True)
    assert result.code == 2
    assert message in result.err


def test_one_array_is_one_job(database, client):
    assert "jq -c '.[]'" in pgq(database, "enqueue", "q", "--many", "-", text="[1, 2]\n").err
    assert pgq(database, "enqueue", "q", "--many", "-", text="[3]\n[4]").err == ""
    assert [job.payload for job in client.list_jobs()] == [[1, 2], [3], [4]]


@pytest.mark.parametrize(
    ("command", "default"), [("enqueue q", "{}"), ("publish t", "{}"), ("signal 1 go", "null")]
)
def test_unread_stdin_is_an_error(database, client, conn, command, default):
    client.subscribe("t", "q")
    client.enqueue("q")
    stored = "select (select count(*) from pgq_sql.jobs) + count(*) from pgq_sql.job_step"
    program = (sys.executable, "-m", "pgq_sql", *command.split())
    refused = run(*program, dsn=database, text="[1]", fails=True)
    assert refused.code == 2
    assert f"pass '{default}'" in refused.err
    assert conn.execute(stored).fetchone() == (1,)
    run(*program, default, dsn=database, text="[1]")
    assert conn.execute(stored).fetchone() == (2,)


@pytest.mark.parametrize("is_open", [False, True])
def test_an_empty_pipe_is_no_input(monkeypatch, is_open):
    reader, writer = os.pipe()
    with os.fdopen(reader) as stdin, os.fdopen(writer, "w") as other_end:
        if not is_open:
            other_end.close()
        monkeypatch.setattr("sys.stdin", stdin)
        assert payloads.read_payload(None, lambda: 0).text == "{}"


def test_a_file_on_stdin_is_rejected_without_being_read(monkeypatch, tmp_path):
    (tmp_path / "input").write_text("[1]")
    with (tmp_path / "input").open() as stdin:
        monkeypatch.setattr("sys.stdin", stdin)
        with pytest.raises(typer.BadParameter, match="stdin has input"):
            payloads.read_payload(None, lambda: 0)
        assert stdin.read() == "[1]"


@pytest.mark.parametrize("read", [payloads.read_lines, payloads.read_payload])
def test_reading_stops_at_the_limit(read, monkeypatch):
    stream = io.BytesIO(b"1" * 2 * lines.MAX_LENGTH)
    monkeypatch.setattr(stream, "close", lambda: None)
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(stream))
    with pytest.raises(typer.BadParameter, match="too large"):
        read("-", lambda: 0)
    assert stream.tell() <= lines.MAX_LENGTH + (1 << 17)


def test_max_payload_raises_the_limit(monkeypatch, database, client):
    monkeypatch.setattr(lines, "MAX_LENGTH", 10)
    client.create_queue("small", max_payload=5)
    assert pgq(database, "enqueue", "q", "-", text="1" * 30).out == "job 1: inserted\n"
    result = pgq(database, "enqueue", "small", "--many", "-", text="1\n" + "1" * 30, fails=True)
    assert "line 2 is too large: it has more than 20 characters" in result.err


def test_a_line_at_the_limit_stays_whole(monkeypatch, tmp_path):
    monkeypatch.setattr(lines, "MAX_LENGTH", 3)
    texts = ["123", "1234", "12345", "1", "12345"]
    (file := tmp_path / "jobs").write_text("\n".join(texts))
    assert [text for _, text in lines.numbered_lines(str(file), lambda: 5)] == texts
    with pytest.raises(typer.BadParameter, match="line 3 is too large"):
        list(lines.numbered_lines(str(file), lambda: 4))
