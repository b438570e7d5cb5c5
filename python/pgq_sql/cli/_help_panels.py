"""Divides a long list of options into panels, for `--help` and the reference."""

from typing import Any

from ..filters import JobFilter

MAX_UNGROUPED = 20
"""The number of options, including `--help`, that a command can have without panels."""

PANELS = {
    "Batches": "--many --group-field --dedup-field --external-id-field",
    "Retry delays": "--retry-backoff --retry-factor --retry-delay --retry-max-delay --retry-jitter",
    "Time limits and retention": """--visibility-timeout --expires-in --max-run-time
        --keep-done --keep-dead""",
    "Duplicates": """--dedup-key --dedup-mode --dedup-for --dedup-max-wait --dedup-aligned
        --dedup-offset --external-id""",
    "Trees and dependencies": "--parent-id --depends-on --on-dead",
    "Initial state": "--suspended --attempt --last-error --child-results",
    "Queue limits": """--policy --max-running --rate-limit --rate-interval --limits --max-payload
        --max-backlog""",
    "Groups": "--group-limit --group-rate-limit --group-rate-interval --group-order --dead-group",
    "Child processes": "--processes --max-jobs-per-process --max-memory-per-process",
    "Schedules": "--schedules",
    "Monitoring": """--worker --health-port --health-host --metrics-port --metrics-host
        --queue-metrics""",
    "Tuning": """--max-abandoned --prefetch --poll-interval --renew-interval --report-interval
        --sweep-interval --notify""",
    "Connection": "--client --listen --listener-dsn --find-shard --dsn --schema",
}
"""The flags of each panel. The usual flags are not listed: Typer shows them first, as "Options"."""

_FILTERS = "Filters"
_ORDER = (None, _FILTERS, *PANELS)
_PANEL_OF_FLAG = {flag: title for title, flags in PANELS.items() for flag in flags.split()}


def in_panels(parameters: list[Any]) -> list[Any]:
    """Assign panels if a command has many options or a filter. Return the parameters by panel."""
    options = [one for one in parameters if one.param_type_name == "option"]
    # Flags such as --dedup-key and --worker have another meaning in a command without a filter.
    has_filter = any(one.name == "payload_has" for one in options)
    count = len(options) + 1  # Typer adds --help later
    if count <= MAX_UNGROUPED and not has_filter:
        return parameters
    for one in options:
        is_filter = has_filter and one.name in JobFilter.__annotations__
        one.rich_help_panel = _FILTERS if is_filter else _PANEL_OF_FLAG.get(one.opts[0])
    return sorted(parameters, key=lambda one: _ORDER.index(one.rich_help_panel))
