"""Output keeps every digit and row, and contains no control characters."""

import json
from itertools import product

from pgq_sql.cli._commands import listing
from pgq_sql.cli._output import values
from support.commands.cli import pgq


def test_numbers_keep_their_digits(database, client):
    numbers = "[12345678901234567.89,1.000000000000000001,1.10,0.00000000010]"
    pgq(database, "enqueue", "q", numbers)
    (job,) = client.claim("q", "w")
    client.dead_letter(job.job_id, job.token)
    for command, flag in product(("jobs", "dead", "job 1"), ("", " --json")):
        assert numbers in "".join(pgq(database, *(command + flag).split()).out.split())


def test_json_layout_matches_the_standard_library(capsys):
    for value in ([], [{"a": [1, 0.5, None, {}], "{\x7f\x9b\n": {"b": False}}, "", []]):
        assert values.format_json(value) == json.dumps(value)
        values.print_json(value)
        values.print_json_array(value)
        assert capsys.readouterr().out == 2 * (json.dumps(value, indent=2) + "\n")


def test_listings_say_when_they_stop(database, client, monkeypatch, capsys):
    monkeypatch.setattr(listing, "PAGE", 2)
    ids = []
    for _ in range(5):
        ids.append(client.enqueue("q").job_id)
        for everything, as_json in product(([], ["--all"]), ([], ["--json"])):
            result = pgq(database, "jobs", "-n", "3", *everything, *as_json)
            if as_json:
                shown = [job["job_id"] for job in json.loads(result.out)]
            else:
                shown = [int(row.split()[0]) for row in result.out.splitlines()[1:]]
            assert shown == (ids if everything else ids[:3])
            assert ("--all" in result.err and "--after 3" in result.err) == (shown != ids)


def test_json_constants_are_shown_as_json(database, client):
    client.enqueue_many("q", [None, True, False])
    rows = pgq(database, "jobs").out.splitlines()[1:]
    assert [row.split()[-1] for row in rows] == ["null", "true", "false"]
    assert "payload true" in " ".join(pgq(database, "job", "2").out.split())


def test_user_text_is_escaped(database, client):
    text = "[/x]\x1b]0;T\x07\x9b\u202e\r."
    client.alter_queue("q", dead_group="block")
    client.enqueue("q", text, headers={text: text}, group_key=text, dedup_key=text)
    (job,) = client.claim("q", text)
    client.dead_letter(job.job_id, job.token, text)
    commands = (
        *(["jobs"], ["dead"], ["job", "1"], ["blocked"]),
        *(["schedules", "add", text, "q", "--every", "1h"], ["schedules", "pause", text]),
        *(["schedules", "list"], ["schedules", "show", text], ["schedules", "run", text]),
    )
    results = [pgq(database, *one, *flag) for one, flag in product(commands, ([], ["--json"]))]
    for result in (*results, pgq(database, "jobs", "--state", text, fails=True)):
        output = result.out + result.err
        assert json.dumps(text)[1:-1] in output
        assert output.replace("\n", "").isprintable()
