"""The options that select jobs, for every command that takes a filter."""

from collections.abc import Callable, Mapping
from typing import Annotated, Any, Literal

import typer

from ...filters import JobFilter
from ...words import State, Substate
from .options import OptionGroup, choice_option, duration_option, integer_option
from .parsers import Raw, integer, json_object, json_value, with_unique_keys


def _not_null(text: str) -> Raw:
    value = json_value(text)
    if value.text.strip() == "null":
        raise typer.BadParameter("must not be null")
    return value


def _id_list(text: str) -> list[int]:
    return [integer()(part.strip()) for part in text.split(",")]


def _arguments(terms: list[str]) -> dict[str, str]:
    found: dict[str, str] = {}
    for term in terms:
        name, equals, value = term.partition("=")
        if not name or not equals:
            message = "write NAME=VALUE, or use --any-argument for a value without a name"
            raise typer.BadParameter(message, param_hint="--argument")
        if found.setdefault(name, value) != value:
            raise typer.BadParameter(f"{name!r} can have only one value", param_hint="--argument")
    return found


def _containing(parser: Callable[[str], Raw], what: str) -> Any:
    description = f"Select {what} that contain this value (jsonb @>)."
    return typer.Option(
        parser=lambda text: with_unique_keys(parser(text)), metavar="JSON", help=description
    )


FILTER_OPTIONS: dict[str, object] = {
    "queue": Annotated[
        str | None, typer.Option("--queue", "-q", help="Select the jobs of this queue.")
    ],
    "state": Annotated[
        Any,
        choice_option(
            Literal[State, Substate],
            "STATE",
            "Select jobs in this state, or those that are retrying, sleeping or awaiting_signal.",
            "--state",
        ),
    ],
    "ids": Annotated[
        Any, typer.Option(parser=_id_list, metavar="ID,...", help="Select up to 1,000 jobs by id.")
    ],
    "parent_id": Annotated[int | None, integer_option("Select the children of this job.")],
    "external_id": Annotated[str | None, typer.Option(help="Select jobs by their external id.")],
    "dedup_key": Annotated[str | None, typer.Option(help="Select jobs by their dedup key.")],
    "task": Annotated[str | None, typer.Option(help="Select the jobs with this task name.")],
    "needs_task": Annotated[
        str | None, typer.Option(help="Select jobs that may still run this task, even on failure.")
    ],
    "arguments": Annotated[
        list[str] | None,
        typer.Option(
            "--argument", metavar="NAME=VALUE", help="Select jobs with this argument. Repeatable."
        ),
    ],
    "any_argument": Annotated[
        str | None,
        typer.Option(metavar="VALUE", help="Select jobs that have this value in any argument."),
    ],
    "payload_has": Annotated[Any, _containing(_not_null, "payloads")],
    "headers_has": Annotated[Any, _containing(json_object, "headers")],
    "error_has": Annotated[
        str | None, typer.Option(help="Select jobs whose last error contains this text.")
    ],
    "error_pattern": Annotated[
        str | None,
        typer.Option(help="Select the group that --by-error shows with this error."),
    ],
    "reason": Annotated[str | None, typer.Option(help="Select jobs that died for this reason.")],
    "group_key": Annotated[str | None, typer.Option(help="Select the jobs of this group.")],
    "worker": Annotated[str | None, typer.Option(help="Select jobs last claimed by this worker.")],
    "older_than": Annotated[Any, duration_option("Select jobs enqueued at least this long ago.")],
    "newer_than": Annotated[Any, duration_option("Select jobs enqueued less than this long ago.")],
    "ended_within": Annotated[
        Any, duration_option("Select jobs that died or finished less than this long ago.")
    ],
}
"""The option for each key of `JobFilter`."""


_GROUP = OptionGroup(FILTER_OPTIONS, combine={"arguments": _arguments})
Filter = Annotated[JobFilter, _GROUP]
FilterWithoutState = Annotated[JobFilter, _GROUP.without("state")]

A_FILTER = "a filter such as --queue"


def check_selection(ways: Mapping[str, object], not_with_ids: Mapping[str, bool]) -> None:
    """Require exactly one way of selecting jobs. Reject options that do not apply to ids."""
    chosen = [name for name, value in ways.items() if value not in (None, [], {})]
    if len(chosen) != 1:
        *some, last = ways
        raise typer.BadParameter(
            f"specify exactly one of {', '.join(some)} or {last}", param_hint="ID"
        )
    for flag, given in not_with_ids.items():
        if given and chosen == ["ids"]:
            raise typer.BadParameter("cannot be combined with job ids", param_hint=flag)
