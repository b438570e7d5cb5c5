"""A repeated option or key never selects more than one of its values would."""

import pytest

from pgq_sql import InvalidArgument, JobFilter
from support.commands.cli import COMMAND, UNREACHABLE, pgq, pgq_json

VALUES = {
    "STATE": ("ready", "scheduled"),
    "JSON": ('{"a": 1}', '{"b": 2}'),
    "DURATION": ("1h", "2h"),
    "NAME=VALUE": ("a=1", "a=2"),
}
"""Two values for each kind of option that does not accept digits."""


def selecting_options(group=COMMAND, path=()):
    """Yield the command and the flags of each option that selects, by its name or its help."""
    for name, command in getattr(group, "commands", {}).items():
        yield from selecting_options(command, (*path, name))
        has_filter = any(one.name == "payload_has" for one in command.params)
        for one in command.params:
            if one.param_type_name != "option" or one.is_flag:
                continue
            is_filter = has_filter and one.name in JobFilter.__annotations__
            names_queue = one.name in ("queue", "letters") and not one.multiple
            if is_filter or names_queue or (one.help or "").startswith("Select"):
                yield pytest.param((*path, name), one, id=" ".join((*path, name, one.opts[0])))


@pytest.mark.parametrize(("path", "option"), list(selecting_options()))
def test_two_values_are_rejected_and_one_can_be_repeated(path, option):
    first, second = VALUES.get(option.metavar, ("1", "2"))
    once = [*path, option.opts[0], first]
    refused = pgq(UNREACHABLE, *once, option.opts[-1], second, fails=True)
    assert refused.code == 2
    assert option.opts[0] in refused.err
    assert "only one value" in refused.err
    assert pgq(UNREACHABLE, *once, option.opts[-1], first, fails=True) == pgq(
        UNREACHABLE, *once, fails=True
    )


@pytest.mark.parametrize(
    "arguments",
    [
        ("cancel", "--payload-has", '{"tenant": "a", "tenant": "b"}'),
        ("cancel", "--payload-has", '[{"order": {"id": 1, "id": "1"}}]'),
        ("cancel", "--headers-has", '{"a": 1, "a": true}'),
        ("cancel", "--task=a", "--task=b", "--task=a"),
        ("redrive", "--letters", "dlq", "-q", "a", "--payload-has", '{"queue": "b"}'),
        ("drop", "-q", "a", "-q", "b"),
    ],
    ids=" ".join,
)
def test_other_ways_to_give_two_values(arguments):
    refused = pgq(UNREACHABLE, *arguments, fails=True)
    assert (refused.code, "only one value" in refused.err) == (2, True)


@pytest.mark.parametrize(("n", "jobs"), [("1", "1 dead job"), ("2", "2 dead jobs")])
def test_the_last_limit_replaces_an_earlier_one(database, n, jobs):
    unconfirmed = pgq(database, "discard", "-q", "q", "-n", "100", "-n", n, fails=True)
    assert f"the first {jobs} of q" in unconfirmed.err


def test_repetitions_that_select_no_other_job(database, client):
    client.enqueue_many("q", [{"tenant": tenant, "order": 1} for tenant in ("acme", "other")])
    for arguments in (
        ("--argument", "tenant=acme", "--argument", "order=1"),
        ("--payload-has", '{"tenant": "acme", "tenant": "acme"}'),
        ("--dsn", UNREACHABLE, "--dsn", database, "-n", "2", "-n", "1"),
    ):
        assert [job["job_id"] for job in pgq_json(database, "jobs", *arguments)] == [1]
    pgq(database, "enqueue", "-q", "q", "-q", "q", "--group-key", "a", "--group-key", "b")
    assert client.get_job(3).group_key == "b"


@pytest.mark.parametrize(
    ("condition", "same", "other"),
    [
        ({"group_key": "a"}, {"group_key": "a"}, {"group_key": "b"}),
        ({"headers_has": {"t": "a"}}, {"headers": {"t": "a", "u": 1}}, {"headers": {"t": "b"}}),
        ({"headers_has": {"t": "a"}}, {"headers": {"u": 1}}, {"headers": {"t": "b", "u": 1}}),
        ({"headers_has": {"u": 1}}, {"headers": {"t": "a"}}, {"headers": {"t": "a", "u": 2}}),
    ],
)
def test_payload_has_does_not_replace_a_condition_of_a_replay(client, condition, same, other):
    client.create_queue("orders", dead_letter_queue="q")
    for key in "ab":
        job_id = client.enqueue("orders", group_key=key, headers={"t": key, "u": 1}).job_id
        client.dead_letter_job(job_id)
    with pytest.raises(InvalidArgument):
        client.change_jobs("replay", {**condition, "payload_has": other})
    client.change_jobs("replay", {**condition, "payload_has": same})
    assert [job.group_key for job in client.list_jobs(queue="orders")] == ["a"]
