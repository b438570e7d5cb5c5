"""The client's methods match the arguments and the result columns of the SQL functions."""

import dataclasses
import inspect
from typing import get_args, get_type_hints

import pytest

from pgq_sql import Client, Job, Tree
from pgq_sql._sql_interface._catalog import FUNCTIONS, OPTIONS
from pgq_sql._sql_interface._options import EnqueueOptions, OutboxOptions
from pgq_sql.tasks import JobOptions
from support.guards import assert_lists

pytestmark = pytest.mark.core

# Methods without a SQL function.
CLIENT_ONLY = {"check", "close", "wait", "is_router", "list_shards", "queue_shard", "shard_client"}
CLIENT_ONLY |= {"group_settings", "list_schedules"}
# Only the dashboard calls these functions.
SQL_ONLY = {"begin_action", "end_action"}
# `limits` calls `list_limits`, and the others `pause_limits`. Only workers call `get_queue_limits`.
CLIENT_ONLY |= {"limits", "pause_limit", "resume_limit"}
SQL_ONLY |= {"list_limits", "pause_limit", "pause_limits", "get_queue_limits"}
# The method `child_counts` calls this function.
SQL_ONLY |= {"count_children"}
# Only workers of tasks call this function.
SQL_ONLY |= {"apply_task_options"}


def hints_of(name):
    # The type of `conn` is complete only for a type checker.
    return get_type_hints(getattr(Client, name), localns={"Joinable": object})


def methods():
    """Return the argument names of each method that wraps a SQL function."""
    return {
        name: [
            p.name for p in inspect.signature(method).parameters.values() if p.kind != p.VAR_KEYWORD
        ][1:]
        for name, method in inspect.getmembers(Client, inspect.isfunction)
        if not name.startswith("_") and name not in CLIENT_ONLY
    }


def test_every_function_is_a_method_and_the_reverse():
    expected = FUNCTIONS.keys() - {"pause_queue_until"} - SQL_ONLY
    assert_lists("client/_async (then run `make sync`)", methods(), expected)


def test_arguments_have_the_same_names():
    functions = {name: list(function.arguments) for name, function in FUNCTIONS.items()}
    functions["pause_queue"] = functions.pop("pause_queue_until")
    functions["change_jobs"] += ["run_at", "delay"]
    # SQL ignores these arguments.
    functions["declare_schedules"].remove("force")
    functions["report_schedules"].remove("prune")
    for name, arguments in methods().items():
        # test_option_declarations.py checks the keywords that become keys of `options`.
        keywords = OPTIONS.keys() - functions[name] if "options" in arguments else set()
        assert set(arguments) - keywords - {"conn"} == set(functions[name]), name


def test_outbox_accepts_the_arguments_of_enqueue_except_links():
    accepted = {*methods()["enqueue_outbox"], *OutboxOptions.__annotations__}
    assert accepted ^ set(methods()["enqueue"]) == {"outbox", "parent_id", "depends_on", "on_dead"}


def test_every_method_accepts_conn():
    assert [name for name, arguments in methods().items() if arguments[-1] != "conn"] == []


def test_option_types_have_the_arguments_of_enqueue():
    hints = hints_of("enqueue")
    expected = {name: hints[name] for name in set(methods()["enqueue"]) - {"payload", "conn"}}
    assert get_type_hints(EnqueueOptions) == expected
    assert get_type_hints(JobOptions) | {"cost": None} == expected | {"cost": None}
    assert get_type_hints(Tree).keys() - expected.keys() == {"payload", "children"}


def test_results_have_the_columns_of_their_function():
    def fields(hint):
        if dataclasses.is_dataclass(hint):
            return tuple(field.name for field in dataclasses.fields(hint))
        return next(filter(None, map(fields, get_args(hint))), ())

    found = {name: fields(hints_of(name)["return"]) for name in methods()}
    # These methods convert the rows.
    found["import_jobs"] = ("item", "count")
    found["pause_queue_until"] = found["pause_queue"]
    found["wait_advice"] = ("poll_ms", "valid_ms")
    found["preview_cancel"] = ("job_id", "outcome")
    assert found["child_counts"] == FUNCTIONS["count_children"].columns
    found["child_counts"] = found["child_counts"][:-1]
    found["next_runs"] = ("run_at",)
    found["settle_and_claim"] = ("outcome", "ordinal", *fields(Job))
    assert found == {name: FUNCTIONS[name].columns for name in FUNCTIONS.keys() - SQL_ONLY}
