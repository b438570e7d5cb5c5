"""The filter keys `arguments` and `any_argument`, in the client and in `pgq`."""

from datetime import timedelta

import pytest

from pgq_sql import Client
from support.commands.cli import pgq, pgq_json

LARGE = 2**70
ODD = 'Zoë\'s "東京" \\u0041 \\ 😀\n\x01 %s $a") || (1 == 1'

# A name or None, a value, the payloads that match, and some that do not.
RULES = [
    ("n", "123", [{"n": 123}, {"n": "123"}, {"n": 123.0}], [{"n": 1234}, {"m": 123}, 123]),
    ("n", 123, [{"n": ["x", None, "123"]}, {"a": [{"b": {"n": 123}}]}], [{"n": {"m": 123}}]),
    ("a.n", 1, [{"a": {"n": 1}}, {"k": {"a": [{"n": 1}]}}], [{"n": {"a": 1}}, {"a.n": 1}]),
    ("n", "012", [{"n": "012"}], [{"n": 12}]),
    ("n", "-1.50", [{"n": -1.5}, {"n": "-1.50"}], [{"n": 1.5}]),
    ("n", LARGE, [{"n": LARGE}, {"n": str(LARGE)}], [{"n": LARGE + 1}]),
    ("n", "true", [{"n": True}, {"n": "true"}], [{"n": 1}, {"n": False}]),
    ("n", "", [{"n": ""}], [{"n": None}, {}]),
    ("*", 1, [{"*": 1}], [{"n": 1}]),
    (ODD, ODD, [{ODD: ODD}], [{ODD: "Zoë"}]),
    (None, "ada", ["ada", {"args": [["ada"]]}], [{"ada": 1}, "Ada", "adam", []]),
    (None, 0, [0, {"a": {"b": "0"}}], [False, 10]),
    (None, "\u0661", ["\u0661"], [1]),
    (None, "9" * 140_000, ["9" * 140_000], [9]),
]


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("letters")
        client.create_queue("q", dead_letter_queue="letters")
        yield client


def payloads(client, **job_filter):
    return [job.payload for job in client.find_jobs(job_filter)]


def test_which_payloads_match(client):
    for name, value, matching, others in RULES:
        ids = [job.job_id for job in client.enqueue_many("q", matching + others)]
        wanted = {"arguments": {name: value}} if name else {"any_argument": value}
        assert payloads(client, ids=ids, **wanted) == matching


def test_the_depth_of_a_search_is_limited(client, conn):
    for depth in (32, 33, 5000):
        conn.execute("select pgq_sql.enqueue('q', %s)", ['{"a":' * depth + "1" + "}" * depth])
    assert client.count_matching({"any_argument": 1}) == 1


def test_a_dead_letter_has_only_the_arguments_of_its_job(client, database):
    for order in (70, 80):
        client.dead_letter_job(client.enqueue("q", {"order": order}).job_id)
    assert payloads(client, any_argument="q") == payloads(client, arguments={"job_id": 1}) == []
    pgq(database, "redrive", "--letters", "letters", "--queue", "q", "--argument", "order=70")
    assert payloads(client, queue="q") == [{"order": 70}]


def test_a_replay_by_payload_keeps_to_the_origin(client, database):
    client.create_queue("other", dead_letter_queue="letters")
    for queue in ("q", "other"):
        client.dead_letter_job(client.enqueue(queue, 7).job_id)
    pgq(database, "redrive", "--letters=letters", "--queue=q", '--payload-has={"payload": 7}')
    assert (payloads(client, queue="q"), payloads(client, queue="other")) == ([7], [])


def test_a_command_applies_every_argument(client, database):
    client.alter_queue("q", keep_done=timedelta(0))
    client.enqueue_many("q", [{"a": 1, "b": "x=y"}, {"a": 1}, {"b": "x=y"}])
    assert [job["job_id"] for job in pgq_json(database, "jobs", "--any-argument", "1")] == [1, 2]
    for wrong in (
        "--argument=a",
        "--argument=",
        "--argument=a=1 --argument=a=2",
        "--any-argument=",
    ):
        assert "argument" in pgq(database, "cancel", "-qq", "--yes", *wrong.split(), fails=True).err
    pgq(database, "cancel", "--yes", "--argument", "a=1", "--argument", "b=x=y")
    assert payloads(client) == [{"a": 1}, {"b": "x=y"}]


def test_a_search_that_times_out_fails(database, conn):
    with conn.transaction():
        conn.execute("lock table pgq_sql.dead_job")
        env = {"PGOPTIONS": "-c statement_timeout=1s"}
        result = pgq(database, "jobs", "--any-argument", "ada", env=env, fails=True)
    assert result.code == 1
    assert "statement timeout" in result.err
