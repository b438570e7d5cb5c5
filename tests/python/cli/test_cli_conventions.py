"""All commands share their help, their connection options and the ways to name a queue."""

import json
import socket
import subprocess
import sys
from datetime import timedelta
from unittest.mock import Mock

import pytest
import typer

from pgq_sql.cli import _app, _queue_names
from pgq_sql.cli._host import Host
from support.commands.cli import COMMAND, UNREACHABLE, assert_usage_error, pgq, pgq_json


def walk(group, path=()):
    for name, command in getattr(group, "commands", {}).items():
        yield (*path, name), command
        yield from walk(command, (*path, name))


COMMANDS = dict(walk(COMMAND))


def arguments(command):
    return [one for one in command.params if one.param_type_name == "argument"]


def is_queue(parameter):
    label = parameter.metavar or parameter.name
    return label.upper().startswith(("QUEUE", "OUTBOX")) or "--queue" in parameter.opts


WITH_QUEUE = [path for path, command in COMMANDS.items() if any(map(is_queue, command.params))]


def parse(path, words):
    values = COMMANDS[path].make_context(path[-1], list(words)).params
    values["queue"] = values.pop("queue_argument", None) or values.get("queue")
    return {name: value for name, value in values.items() if value}


@pytest.mark.parametrize("path", WITH_QUEUE, ids=" ".join)
def test_a_queue_is_an_argument_or_an_option(path, monkeypatch):
    monkeypatch.setenv("PGQ_TARGET_DSN", UNREACHABLE)
    declared = [one for one in arguments(COMMANDS[path]) if one.metavar != "ID"]
    others = [str(number) for number, one in enumerate(declared) if not is_queue(one)]
    expected = parse(path, [*others, "--queue", "mail"])
    assert "mail" in str(expected)
    assert parse(path, ["-q", "mail", *others]) == expected
    if path not in (("worker",), ("signal",)):  # their arguments are an application and a job
        words = ["mail" if is_queue(one) else str(number) for number, one in enumerate(declared)]
        assert parse(path, words or ["mail"]) == expected


@pytest.mark.parametrize(
    "command",
    [
        *("drop -q a -q b --yes", "drop a -q b --yes", "pause a -q b", "enqueue -q a b 1"),
        *("redrive a b", "redrive a -q b", "redrive 1 a", "redrive 12a", "unblock -q a"),
        *("pause", "pause a --all", "resume --all -q a", "--schema other demo"),
    ],
)
def test_a_missing_or_ambiguous_selection_is_rejected(command):
    assert_usage_error(command)


def test_every_command_has_short_help_and_no_flag_shows_a_type():
    for path in [(), ("stats",), ("router",), ("schedules", "add")]:
        text = pgq(UNREACHABLE, *path, "-h").out
        assert "Usage:" in text
        assert "bool" not in text.lower()
    for command in COMMANDS.values():
        parameters = command.get_params(typer.Context(command, **command.context_settings))
        assert [one.name for one in parameters if "-h" in one.opts] == ["help"]
        assert all(one.metavar == "" for one in parameters if getattr(one, "is_flag", False))


def test_connection_options_may_come_before_the_command(database, client):
    client.create_queue("mail")
    for command in (["stats"], ["schedules"], ["schedules", "list"], ["pause", "mail"]):
        pgq(UNREACHABLE, "--dsn", database, *command)
    pgq(UNREACHABLE, "schedules", "--dsn", database, "list")
    pgq(UNREACHABLE, "--dsn", UNREACHABLE, "stats", "--dsn", database)
    assert "other" in pgq(database, "--schema", "other", "stats", fails=True).err


def test_a_mistyped_queue_suggests_the_nearest(database, client):
    client.create_queue("mails")
    client.create_queue("reports")
    for command in ("enqueue", "stats", "pause", "jobs", "dead", "redrive", "alter --keep-done 1h"):
        assert pgq(database, *command.split(), "Mials", fails=True).err == (
            'pgq: no such queue: queue "Mials". Did you mean "mails"? '
            "Create it with: pgq create Mials\n"
        )
    assert "Did you mean" not in pgq(database, "stats", "video", fails=True).err


@pytest.mark.parametrize("names", [["a", "b"], ["-q", "a", "-q", "b"]])
def test_an_optional_list_of_queues_reaches_the_database(database, client, names):
    for name in "abc":
        client.create_queue(name)
    assert [one["queue"] for one in pgq_json(database, "stats", *names)] == ["a", "b"]


def test_pause_and_resume_all(database, client):
    client.drop_queue("q")
    assert "no queues yet" in pgq(database, "pause", "--all").err
    for name in "ba":
        client.create_queue(name)
        client.enqueue(name)
    client.pause_queue("b")
    assert pgq_json(database, "pause", "--all") == [
        {"queue": "a", "changed": True},
        {"queue": "b", "changed": False},
    ]
    assert not client.claim("a", "w")
    assert pgq(database, "resume", "--all").out == 'queue "a" resumed\nqueue "b" resumed\n'
    assert client.claim("b", "w")


def complete(dsn, line):
    position = str(line.count(" ") + 1)
    env = {"_PGQ_COMPLETE": "complete_bash", "COMP_WORDS": f"pgq {line}", "COMP_CWORD": position}
    result = pgq(dsn, env=env)
    assert result.err == ""
    return result.out.split()


def test_completion(database, client, monkeypatch):
    monkeypatch.setattr(_queue_names, "COMPLETION_TIMEOUT", 60)
    for name in ("mail", "maps", "video"):
        client.create_queue(name)
    assert complete(database, "pau") == ["pause"]
    assert complete(database, "pause --al") == ["--all"]
    for start in ("pause", "pause -q", "dead", "redrive --letters", "cancel -q", "schedules add x"):
        assert complete(database, f"{start} ma") == ["mail", "maps"]
    client.create_queue("2nd")
    for name in ("redrive", "discard", "cancel", "promote"):
        assert complete(database, f"{name} ma") == ["mail", "maps"]
    for line in ("redrive 2", "redrive 7 ma", "redrive mail ma", "cancel -q mail ma", "job ma"):
        assert complete(database, line) == []
    assert complete(database, "enqueue -q mail ma") == []
    client.set_limit("maps/calls", 1, timedelta(seconds=1))
    for start in ("limits set", "limits pause a", "limits drop", "alter q --limits"):
        assert complete(database, f"{start} ma") == ["maps/calls"]
    assert complete(database, "--schema other stats v") == []
    for dsn in (UNREACHABLE, "not a connection string"):
        assert complete(dsn, "stats ma") == []


def test_completion_does_not_wait_for_a_server_that_does_not_answer(monkeypatch):
    monkeypatch.setattr(_queue_names, "COMPLETION_TIMEOUT", 0.05)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        assert complete(f"host=127.0.0.1 port={silent.getsockname()[1]}", "stats m") == []


def test_an_export_given_to_many_is_rejected(database, client):
    client.create_queue("mail")
    export = pgq(database, "export").out
    result = pgq(database, "enqueue", "mail", "--many", "-", text=f"\n{export}", fails=True)
    assert "use: pgq import -" in result.err
    assert client.claim("mail", "w", 100) == []
    other = pgq(database, "enqueue", "mail", "--many", "-", text='{"format": "pgq_sql.export"}')
    assert not other.err


def test_import_names_the_line_and_the_cause_of_invalid_json(database):
    header = pgq(database, "export").out.splitlines()[0]
    for text, message in {
        f'{header}\n\n{{"a": 1,}}': "line 3: not JSON: ",
        f'{header}\n\n{{"a": "b': "line 3: not JSON: Unterminated string starting at column 7",
        f'{header}\n{{"a": NaN}}': "line 2: not JSON: NaN",
        header * 2: "Each line must hold one whole JSON value",
        json.dumps(json.loads(header), indent=2): "line 1: not JSON: ",
    }.items():
        result = pgq(database, "import", "-", text=text, fails=True)
        assert result.code == 1
        assert message in result.err


CAPPED = """
import resource
from pgq_sql.cli import main
resource.setrlimit(resource.RLIMIT_AS, (600 << 20, 600 << 20))
main()
"""


def test_a_line_that_does_not_fit_in_memory_is_named():
    command = [sys.executable, "-c", CAPPED, "enqueue", "q", "--many=-", f"--dsn={UNREACHABLE}"]
    text = f"1\n[{'{},' * 5_000_000}1]\n"
    result = subprocess.run(command, input=text, capture_output=True, text=True)
    assert result.returncode == 2
    assert "line 2: out of memory: the JSON value of 15,000,003 characters" in result.stderr


@pytest.mark.parametrize("option", ["--dsn", "--schema"])
def test_a_host_rejects_connection_options_before_the_command(option, capsys):
    host = Mock(Host)
    host.name = "manage.py pgq"
    with pytest.raises(SystemExit, match="2"):
        _app.run([option, "other", "stats"], host)
    assert f"{option} cannot be used with manage.py pgq" in capsys.readouterr().err
