"""Generate docs/internals/tables.md from the sources in sql/.

Each description is the first sentence of the comment that begins the table's file.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path

import build_sql
from pgq_sql._schema import _definitions, _objects

PAGE = build_sql.ROOT / "docs" / "internals" / "tables.md"

FEATURES = {
    "Queues and live jobs": "queue queue_option queue_pause lane mark job passed_producer",
    "Attempts and errors": """job_error retry_state run_limit attempt_start custom_lease
        discarded_job""",
    "Crashes": "suspect crash_count stopping_lease stopped_attempt",
    "Dead jobs and follow-up jobs": """dead_job job_retention dead_purge dead_scan failure_hook
        task_options_from follow_up""",
    "History": "done_job done_job_expiring done_job_permanent",
    "Dedup keys and external ids": "dedup replacement job_external_id",
    "Groups and limits": """throttle group_setting group_throttle group_cursor group_sweep
        postponed_job parked_rank passed_over named_limit limit_pause limit_usage""",
    "Trees and dependencies": "link",
    "Steps, waits and signals": "job_step job_wait step_failure",
    "Schedules": "schedule schedule_option declared_schedule schedule_definition schedule_report"
    " schedule_owner schedule_declaration pruned_pause",
    "Topics": "subscription remote_subscription",
    "Monitoring": "worker_report queue_minute task_minute death_count operator_action",
    "Sweeps and failover": "last_sweep sweep_cursor epoch timeline lost_ids",
    "Imports and moves": "import_line import_id imported_job moved_jobs",
    "The installation": "access_grant routine",
}
"""The names of the files in sql/tables, by feature."""

HEAD = """\
<!-- Written by tools/build_table_map.py: edit the comments in sql/, then `make reference`. -->
# Tables

A new installation creates these objects in its schema:

| Objects | Number |
|---|---:|
| Functions | {counts.functions} |
| Public functions among them | {counts.public_functions} |
| Tables | {counts.tables} |
| Views | {counts.views} |

The number of tables includes the version table `{version_table}`, but not the partitions of
`done_job_expiring`. All tables
are private: applications use the [public functions and the views](../reference/sql.md).

## The tables of a plain job

A job without options, in a queue without limits, needs only a few tables. Its ack moves its row
to `done_job`, unless `keep_done` is 0. The dotted arrows apply if the job fails.

```mermaid
flowchart LR
  job[("job")] -- "settings" --> queue[("queue")]
  job -- "lane_id" --> lane[("lane")]
  lane -- "belongs to" --> queue
  mark[("mark")] -- "where claims start to scan" --> lane
  job -. "an attempt fails" .-> job_error[("job_error")]
  job -. "the job dies" .-> dead_job[("dead_job")]
  job -- "ack" --> done_job[("done_job")]
```

A heartbeat also writes to `attempt_start`. The other tables serve maintenance, monitoring and
optional features. [Job states](job-states.md#side-rows) explains how the side rows of a job are
kept and deleted, and [Locking](locking.md) gives the order in which functions lock these tables.
"""


class MapError(Exception):
    """The sources and FEATURES do not agree, or a table has no description."""


@dataclass(frozen=True)
class Counts:
    """The numbers of objects in a new installation."""

    functions: int
    public_functions: int
    tables: int
    views: int


def count(root: Path) -> Counts:
    """Count the objects that the sources create, with the retired functions."""
    text = "\n".join(source.text for source in build_sql.sources(root))
    text = "\n".join([text, *build_sql.retired_functions(root, text)])
    functions = _objects.functions(_definitions.parse(text))
    return Counts(
        functions=len(functions),
        public_functions=sum(not signature.startswith("_") for signature in functions),
        tables=len(re.findall(r"^create table ", text, re.MULTILINE)) + 1,  # the version table
        views=len(re.findall(r"^create (?:or replace )?view ", text, re.MULTILINE)),
    )


def render(root: Path) -> str:
    """Return the text of the page. Raises MapError if a table cannot be listed."""
    files = {path.stem: path.read_text("utf-8") for path in (root / "sql/tables").glob("*.sql")}
    _check_features(files)
    parts = [HEAD.format(counts=count(root), version_table=_objects.VERSION_TABLE)]
    for feature, names in FEATURES.items():
        parts.append(f"\n## {feature}\n\n| Table | Contents |\n|---|---|\n")
        parts += _rows(names.split(), files)
    return "".join(parts)


def _check_features(tables: Iterable[str]) -> None:
    listed = {name for names in FEATURES.values() for name in names.split()}
    where = "FEATURES in tools/build_table_map.py"
    if missing := sorted(set(tables) - listed):
        raise MapError(f"no feature has the table {', '.join(missing)}; add it to {where}")
    if unknown := sorted(listed - set(tables)):
        raise MapError(f"sql/tables has no file for {', '.join(unknown)}; remove it from {where}")


def _rows(names: Iterable[str], files: Mapping[str, str]) -> Iterable[str]:
    for name in names:
        kind = "" if f"create table {name} " in files[name] else " (sequence)"
        yield f"| [{name}](../../sql/tables/{name}.sql){kind} | {_summary(name, files[name])} |\n"


def _summary(name: str, source: str) -> str:
    lines = takewhile(lambda line: line.startswith("-- "), source.splitlines())
    paragraph = " ".join(line.removeprefix("-- ") for line in lines)
    sentence = re.match(rf"{name}: (.+?)\.(?: |$)", paragraph)
    if sentence is None:
        raise MapError(f"sql/tables/{name}.sql must begin with a sentence after '-- {name}: '")
    text = re.sub(r"\w*_\w+", r"`\g<0>`", sentence[1])
    return text[0].upper() + text[1:]


def main(arguments: list[str]) -> int:
    """Write the page, or with --check fail if it is out of date."""
    try:
        page = render(build_sql.ROOT)
    except MapError as error:
        print(error, file=sys.stderr)
        return 1
    name = PAGE.relative_to(build_sql.ROOT)
    if "--check" not in arguments:
        PAGE.write_text(page, "utf-8")
        print(f"wrote {name}")
    elif not PAGE.exists() or PAGE.read_text("utf-8") != page:
        print(f"{name} is stale")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
