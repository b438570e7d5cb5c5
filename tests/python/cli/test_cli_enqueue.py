"""`pgq enqueue`."""

import inspect
import json
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest

from pgq_sql import Client
from pgq_sql.cli._commands import enqueue
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain
from support.commands.cli import assert_usage_error, pgq, pgq_json


class TestEnqueue:
    def test_prints_id_and_outcome(self, database, client):
        assert pgq(database, "enqueue", "q", '{"to": "ada"}').out == "job 1: inserted\n"
        result = pgq(database, "enqueue", "q", "null", "--json").out
        assert json.loads(result) == {"job_id": 2, "outcome": "inserted"}
        assert pgq(database, "enqueue", "q").out == "job 3: inserted\n"
        assert [job.payload for job in client.list_jobs()] == [{"to": "ada"}, None, {}]

    def test_every_option_is_stored(self, database, client):
        pgq(
            *(database, "enqueue", "q", "[1]", "--priority", "-3", "--max-attempts", "9"),
            *("--run-at", "2040-01-31T12:00:00+01:00", "--visibility-timeout", "1m"),
            *("--expires-in", "2d", "--retry-backoff", "linear", "--retry-factor", "3"),
            *("--retry-delay", "250ms", "--retry-max-delay", "1h30m", "--retry-jitter", "0.5,1"),
            *("--dedup-key", "k", "--dedup-mode", "replace", "--headers", '{"a": 1}'),
            *("--group-key", "g"),
        )
        job = client.get_job(1)
        assert job is not None
        assert (job.payload, job.priority, job.max_attempts) == ([1], -3, 9)
        assert job.run_at == datetime(2040, 1, 31, 11, tzinfo=UTC)
        assert job.expires_at == job.run_at + timedelta(days=2)
        assert job.visibility_timeout == timedelta(minutes=1)
        assert (job.retry_backoff, job.retry_factor) == ("linear", 3)
        assert job.retry_delay == timedelta(milliseconds=250)
        assert job.retry_max_delay == timedelta(hours=1.5)
        assert job.retry_jitter == (0.5, 1)
        assert (job.dedup_key, job.group_key, job.headers) == ("k", "g", {"a": 1})
        result = pgq(database, "enqueue", "q", "2", "--dedup-key", "k").out
        assert result == "job 1: existing\n"

    def test_dedup_window(self, database, client):
        arguments = ("enqueue", "q", "--dedup-key", "k", "--dedup-for", "1d")
        assert pgq(database, *arguments).out == "job 1: inserted\n"
        assert len(client.pop("q")) == 1
        assert pgq(database, *arguments).out == "job 1: existing\n"

    @pytest.mark.usefixtures("client")
    def test_aligned_dedup_window(self, database, conn):
        window = ("--dedup-for", "1d", "--dedup-aligned", "--dedup-offset", "90m")
        pgq(database, "enqueue", "q", "--dedup-key", "k", *window)
        (until,) = conn.execute("select until from pgq_sql.dedup").fetchone()
        assert until.astimezone(UTC).time().isoformat() == "01:30:00"

    def test_debounce(self, database, client):
        for payload in ("1", "2"):
            pgq(
                *(database, "enqueue", "q", payload, "--dedup-key", "k"),
                *("--dedup-mode", "debounce", "--dedup-for", "1h", "--dedup-max-wait", "1m"),
            )
        (job,) = client.list_jobs()
        assert job.payload == 2
        assert job.run_at - job.enqueued_at == timedelta(minutes=1)

    def test_delay(self, database, client):
        pgq(database, "enqueue", "q", "--delay", "1d")
        job = client.get_job(1)
        assert job is not None
        assert job.run_at - job.enqueued_at == timedelta(days=1)

    def test_an_option_for_each_argument(self):
        options = set(inspect.signature(enqueue.enqueue).parameters)
        parameters = set(inspect.signature(Client.enqueue).parameters)
        # `options` passes arguments of later schema releases, and has no flag.
        assert parameters - options == {"self", "options", "conn"}
        assert options - parameters == {
            "task",
            "queue_option",
            *("many", "group_field", "dedup_field", "external_id_field"),
            *("context", "dsn", "schema", "as_json"),
        }

    def test_from_stdin(self, database, client):
        assert pgq(database, "enqueue", "q", "-", text='\ufeff {"to":\n"ada"}\n').out
        assert client.list_jobs()[0].payload == {"to": "ada"}

    @pytest.mark.usefixtures("client")
    def test_numbers_keep_their_digits(self, database, conn):
        number = "123456789012345678901234567890.12345678901234567890"
        pgq(database, "enqueue", "q", number)
        pgq(database, "enqueue", "q", "--many", "-", text=f"{number}\n{'9' * 5000}\n")
        rows = conn.execute("select payload::text from pgq_sql.jobs order by job_id").fetchall()
        assert rows == [(number,), (number,), ("9" * 5000,)]

    def test_many(self, database, client):
        count = 2 * enqueue.BATCH + 5
        text = "".join(f"{number}\n\n" for number in range(count))
        result = pgq(database, "enqueue", "q", "--many", "-", "--priority", "4", text=text).out
        assert result == f"{count} jobs: 1 to {count}\n"
        jobs = client.list_jobs(n=count + 1)
        assert [job.payload for job in jobs] == list(range(count))
        assert {job.priority for job in jobs} == {4}

    def test_many_in_json(self, database, client, tmp_path):
        # U+2028 inside a JSON string does not end the line.
        file = tmp_path / "jobs.ndjson"
        file.write_text('\ufeff"a\u2028b"\r\n2', encoding="utf-8")
        arguments = ("enqueue", "q", "--many", str(file), "--delay", "1h")
        result = pgq_json(database, *arguments, "--headers", '{"a":1}')
        assert [(item["ordinal"], item["job_id"]) for item in result] == [(1, 1), (2, 2)]
        jobs = client.list_jobs()
        assert [job.payload for job in jobs] == ["a\u2028b", 2]
        assert all(job.headers == {"a": 1} for job in jobs)
        assert all(job.run_at - job.enqueued_at == timedelta(hours=1) for job in jobs)
        assert pgq(database, "enqueue", "q", "--many", "-", text="\n").out == "0 jobs\n"
        assert pgq(database, "enqueue", "q", "--many", "-", text="1").out == "1 job: 3\n"

    def test_many_is_atomic(self, database, client):
        result = pgq(database, "enqueue", "q", "--many", "-", fails=True, text="1\n2\n{\n")
        assert result.code == 2
        assert "line 3" in result.err
        client.alter_queue("q", max_payload=100)
        text = "1\n" * enqueue.BATCH + f'"{"x" * 200}"\n'
        result = pgq(database, "enqueue", "q", "--many", "-", fails=True, text=text)
        assert (result.code, result.out) == (1, "")
        assert f"line {enqueue.BATCH + 1}, sent as item 1:" in result.err
        assert result.err.count("\n") == 1
        assert client.list_jobs() == []

    def test_dedup_by_a_field(self, monkeypatch, database, client, tmp_path):
        monkeypatch.setattr(enqueue, "BATCH", 2)
        pgq(database, "enqueue", "q", '{"id": 1.50}', "--dedup-field", "id")
        file = tmp_path / "jobs.ndjson"
        file.write_text('{"id": 7}\n\n{"id": "a b"}\n{"id": 7, "n": 1}\n{"id": 1.50}\n')
        result = pgq(database, "enqueue", "q", "--many", str(file), "--dedup-field", "id")
        assert result.out == "4 jobs: 1 to 3, 2 existing\n"
        assert [job.dedup_key for job in client.list_jobs()] == ["1.50", "7", "a b"]

    def test_external_ids(self, monkeypatch, database, client, tmp_path):
        monkeypatch.setattr(enqueue, "BATCH", 2)
        state = ("--suspended", "--attempt", "2", "--last-error", "old")
        pgq(
            database,
            "enqueue",
            "q",
            "--external-id",
            "order-1",
            *state,
            "--child-results",
            '[{"outcome": "acked", "result": 7}]',
        )
        assert client.child_results(1)[0].result == 7
        file = tmp_path / "jobs.ndjson"
        file.write_text('{"id": 7}\n{"id": 8}\n{"id": "order-1"}\n')
        result = pgq(database, "enqueue", "q", "--many", str(file), "--external-id-field", "id")
        assert result.out == "3 jobs: 1 to 4, 1 existing\n"  # the ended child has id 2
        assert "order-1" in pgq(database, "job", "1").out
        (job,) = pgq_json(database, "jobs", "--external-id", "order-1")
        assert (job["state"], job["attempt"], job["last_error"]) == ("suspended", 2, "old")

    def test_invalid_external_id_names_its_line(self, database, client, tmp_path):
        file = tmp_path / "jobs.ndjson"
        file.write_text('{"id": 7}\n\n{"id": ""}\n')
        options = ("--many", str(file), "--external-id-field", "id")
        result = pgq(database, "enqueue", "q", *options, fails=True)
        assert "line 3, sent as item 2" in result.err
        assert client.list_jobs() == []

    def test_groups(self, monkeypatch, database, client, tmp_path):
        monkeypatch.setattr(enqueue, "BATCH", 2)
        file = tmp_path / "jobs.ndjson"
        file.write_text('{"id": 7}\n{"id": "a"}\n{"id": 7}\n')
        for option in ("--group-field id", "--group-key g"):
            result = pgq(database, "enqueue", "q", "--many", str(file), *option.split())
            assert result.code == 0
        groups = [job.group_key for job in client.list_jobs()]
        assert groups == ["7", "a", "7", "g", "g", "g"]

    @pytest.mark.parametrize("line", ["1", "[]", "{}", '{"id": null}', '{"id": true}'])
    def test_no_such_field(self, line, database, client):
        arguments = ("enqueue", "q", "--many", "-", "--dedup-field", "id")
        result = pgq(database, *arguments, fails=True, text=f'{{"id": 1}}\n{line}')
        assert result.code == 2
        assert "line 2 has no string or number field" in result.err
        assert client.list_jobs() == []

    @pytest.mark.usefixtures("client")
    def test_unknown_queue_suggests_create(self, database):
        result = pgq(database, "enqueue", "nope", fails=True)
        assert result.code == 1
        assert result.err == 'pgq: no such queue: queue "nope". Create it with: pgq create nope\n'
        result = pgq(database, "enqueue", "no; $pe", fails=True)
        assert result.err.endswith("Create it with: pgq create 'no; $pe'\n")

    def test_empty_payload_is_rejected(self, database, client):
        result = pgq(database, "enqueue", "q", "", fails=True)
        assert result.code == 2
        assert "PAYLOAD: not JSON" in result.err
        assert client.list_jobs() == []


@pytest.mark.parametrize(
    "command",
    [
        "enqueue",
        "enqueue q {",
        "enqueue q NaN",
        "enqueue q [Infinity]",
        r'enqueue q "\u0000"',
        r'enqueue q "\ud800"',
        pytest.param("enqueue q " + 10_000 * "[", id="deep nesting"),
        "enqueue q --delay 10",
        "enqueue q --run-at 2030-01-31T12:00:00",
        "enqueue q --headers []",
        "enqueue q --retry-backoff square",
        "enqueue q --retry-jitter 1",
        "enqueue q --dedup-mode first",
        "enqueue q {} --dedup-field id",
        "enqueue q {} --group-field id",
        'enqueue q {"id":1} --group-field id --group-key g',
        "enqueue q {} --dedup-field id --dedup-key k",
        "enqueue q 1 --many -",
        "enqueue q --many - --dedup-key k",
        "enqueue q --many /nowhere",
        "enqueue q --many",
    ],
)
def test_usage_error(command):
    assert_usage_error(command)


class TestTask:
    def test_a_worker_runs_the_task(self, database, client):
        tasks, totals = Tasks(client), []

        @tasks.task(name='pay "é"', queue="q")
        def pay(total: Decimal = Decimal(0)) -> None:
            totals.append(total)

        command = (database, "enqueue", "q", "--task", 'pay "é"')
        pgq(*command, '{"total": "9.90"}')
        pgq(*command)
        pgq(*command, "--many", "-", text='{"total": 1}\n{"total": 2}\n')
        drain(client, tasks)
        assert sorted(totals) == [0, 1, 2, Decimal("9.90")]

    @pytest.mark.parametrize("headers", [" { } ", '{"n": 0.12345678901234567890123}\n'])
    def test_other_headers_are_kept(self, database, client, headers):
        pgq(database, "enqueue", "q", "--task", "t", "--headers", headers)
        assert client.get_job(1).headers["task"] == "t"
        assert pgq(database, "jobs", "--headers-has", headers, "--count").out == "1\n"

    @pytest.mark.parametrize("rest", ["--task=", "--task t [1]", '--task t --headers {"task":"u"}'])
    def test_input_that_no_worker_could_run_is_rejected(self, rest):
        assert_usage_error(f"enqueue q {rest}")
