"""Each option of `_known_options()` is in all the places that cannot be derived from it."""

import inspect
from pathlib import Path

import pytest

from function_comment import parse
from pgq_sql import AsyncClient, InvalidArgument, Schedule
from pgq_sql._sql_interface._catalog import FUNCTIONS, OPTIONS
from pgq_sql._sql_interface._options import ItemOptions
from pgq_sql.cli._commands.settings import SETTINGS
from pgq_sql.cli._input import job_options
from support.guards import assert_lists

pytestmark = pytest.mark.core

ROOT = Path(__file__).parents[3]


def options_of(kind):
    return {name for name, option in OPTIONS.items() if kind in option.applies_to}


# The keyword on_failure belongs to tasks, and its value is a task.
JOB_KEYWORDS = options_of("jobs") - {"on_failure"}

EARLIER_RUNS = {"attempt", "last_error", "child_results"}

# The options for which a method has no keyword.
OMITTED = {
    "enqueue": set(),
    "enqueue_many": {"external_id"},
    "publish": EARLIER_RUNS,
    "schedule": EARLIER_RUNS | {"suspended", "external_id", "dedup_aligned", "dedup_offset"},
    "create_queue": set(),
    "alter_queue": set(),
}


def annotations(function):
    parameters = inspect.signature(function).parameters
    return {name: parameters[name].annotation for name in parameters.keys() - {"self", "conn"}}


@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("enqueue", JOB_KEYWORDS),
        ("enqueue_many", JOB_KEYWORDS | options_of("batches")),
        ("publish", JOB_KEYWORDS),
        ("schedule", JOB_KEYWORDS),
        ("create_queue", options_of("queues")),
        ("alter_queue", options_of("queues")),
    ],
)
def test_method_has_a_keyword_for_each_option(name, options):
    method = getattr(AsyncClient, name)
    found = annotations(method)
    keywords = found.keys() - FUNCTIONS[name].arguments.keys()
    assert_lists(f"{name} in {method.__module__}", keywords, options - OMITTED[name])
    of_enqueue = annotations(AsyncClient.enqueue)
    for keyword in keywords & of_enqueue.keys():
        assert found[keyword] == of_enqueue[keyword], f"{keyword} has another type in enqueue"


def test_item_options_has_each_option():
    keys = ItemOptions.__annotations__.keys() - FUNCTIONS["enqueue"].arguments.keys()
    assert_lists("ItemOptions in _sql_interface/_options.py", keys, JOB_KEYWORDS)


def test_schedule_has_a_field_for_each_option():
    expected = {*FUNCTIONS["schedule"].arguments, *JOB_KEYWORDS} - OMITTED["schedule"]
    assert_lists("Schedule in worker/_options.py", annotations(Schedule), expected)


def test_command_line_has_a_flag_for_each_option():
    expected = {*FUNCTIONS["enqueue"].arguments, *JOB_KEYWORDS} - {"queue", "payload", "options"}
    assert_lists("JOB_OPTIONS in cli/_input/job_options.py", job_options.JOB_OPTIONS, expected)


def test_command_line_has_a_flag_for_each_queue_setting():
    expected = annotations(AsyncClient.create_queue).keys() - {"queue", "options"}
    assert_lists("SETTINGS in cli/_commands/settings.py", SETTINGS, expected)


@pytest.mark.parametrize(("name", "kind"), [("enqueue", "jobs"), ("create_queue", "queues")])
def test_comment_describes_each_option(name, kind):
    (source,) = ROOT.glob(f"sql/functions/*/{name}.sql")
    text = source.read_text().split("$comment$")[1]
    comment = parse(name, list(FUNCTIONS[name].arguments), text)
    assert_lists(f"the comment in {source.name}", comment.options, options_of(kind))


@pytest.mark.parametrize("name", sorted(options_of("queues")))
def test_value_of_a_queue_option_is_checked(shared_client, name):
    error = ""
    try:
        shared_client.create_queue(f"invalid_{name}", options={name: [[]]})
    except InvalidArgument as invalid:
        error = str(invalid)
    assert name in error, f"check {name} in _check_queue_options"


@pytest.mark.parametrize("name", sorted(options_of("jobs")))
def test_value_is_checked(shared_client, name):
    error = ""
    try:
        # An empty batch stores nothing, even if the check is missing.
        shared_client.enqueue_many("q", [], options={name: [[]]})
    except InvalidArgument as invalid:
        error = str(invalid)
    assert name in error, f"check {name} in _apply_job_options or _check_job_option"
