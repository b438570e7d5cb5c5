"""The routes that the SQL function `_interface()` names for the public functions and views.

Expressions use the helpers in sql/routing.sql and sql/limits.sql.
"""

from __future__ import annotations

from dataclasses import dataclass

from .._sql_interface import _catalog


@dataclass(frozen=True)
class One:
    """Runs on the shard whose number the SQL expression `shard` returns."""

    shard: str


@dataclass(frozen=True)
class Merge:
    """Runs on every reachable shard, or only on that of `queue` if this expression is not null.

    `columns` and `clauses` combine the rows, which have the alias `r`. The shard is `s.number`.
    """

    clauses: str = ""
    columns: str = "r.*"
    queue: str = "null"


@dataclass(frozen=True)
class Body:
    """Runs sql/bodies/`file`.sql, with `{name}`, `{arguments}` and the other fields replaced."""

    file: str
    queue: str = "null"
    descending: str = "false"


@dataclass(frozen=True)
class Local:
    """Returns a constant without calling a shard."""


@dataclass(frozen=True)
class Rejected:
    """Raises 0A000 with a hint."""

    hint: str


Route = One | Merge | Body | Local | Rejected


def _each(names: str, route: Route) -> dict[str, Route]:
    return dict.fromkeys(names.split(), route)


_FILTER_QUEUE = "filter ->> 'queue'"
_ROUTED_LIMITS = "where _placed_on(_limit_key(r.name)) = s.number"

_STANDARD: dict[str, Route] = {
    "queue": One("_route_queue(queue)"),
    "job": One("_route_job(job_id)"),
    "local": Local(),
    "worker": Rejected(
        "Connect the worker to the shard of its queue, which queue_shard(queue) returns."
    ),
    "shard": Rejected("Connect to the shard. list_shards() returns the addresses."),
}

# The functions whose route is `custom`.
_CUSTOM: dict[str, Route] = {
    **_each(
        "create_queue alter_queue", One("_route_queue_settings(queue, dead_letter_queue, options)")
    ),
    **_each("create_limit set_limit", One("_route_new_limit(name)")),
    **_each("drop_limit pause_limit", One("_route_limit(name)")),
    **_each("redrive discard_dead", One("_route_all(array[queue], dead_ids)")),
    **_each("enqueue enqueue_many", One("_route_enqueue(queue, parent_id, depends_on, options)")),
    "enqueue_tree": One("_route_tree(tree)"),
    "deliver_outbox": One("_route_enqueue(queue, null, null, null)"),
    "enqueue_outbox": Rejected("Call it in the application's database."),
    "export_jobs": One("_route_export(queues)"),
    "redrive_queue": One("_route_queue(dead_letter_queue)"),
    "run_schedule": One("(_schedule_shards(name))[1]"),
    **_each("next_runs begin_action end_action", One("_route_any()")),
    "blocked_groups": Merge('order by r.queue collate "C", r.group_key collate "C", r.job_id'),
    "count_dead_by_error": Merge("order by r.count desc, r.job_id desc", queue="queue"),
    "count_dead_letters": Merge('order by r.origin collate "C"', queue="queue"),
    "count_jobs": Merge(
        'group by r.queue, r.state order by r.queue collate "C", r.state',
        "r.queue, r.state, sum(r.count)::bigint",
        "queue",
    ),
    "count_matching": Merge("", "least(coalesce(sum(r.value), 0), bound)", _FILTER_QUEUE),
    "count_matching_by_error": Merge("order by r.count desc, r.job_id desc", queue=_FILTER_QUEUE),
    "count_retrying_by_error": Merge("order by r.count desc, r.job_id desc", queue=_FILTER_QUEUE),
    "count_substates": Merge('order by r.queue collate "C"', queue="queue"),
    "estimate_jobs": Merge(""),
    "list_limits": Merge(f'{_ROUTED_LIMITS} order by r.name collate "C"'),
    "list_workers": Merge("order by r.worker, r.first_seen_at", queue="queue"),
    "sweep": Merge("group by r.task order by min(r.ordinality)", "r.task, sum(r.count)::bigint"),
    "queue_metrics": Merge('order by r.queue collate "C", r.dropped'),
    "backlog_limits": Merge('order by r.queue collate "C", r.reason, r.detail collate "C"'),
    "stall_metrics": Merge('order by r.queue collate "C", r.kind'),
    "crashing_jobs": Merge('order by r.queue collate "C", r.crashes desc, r.job_id'),
    "task_stats": Merge('order by r.queue collate "C", r.task collate "C"', queue="queue"),
    "test_routing": Merge('order by r.queue collate "C", r.pattern collate "C"'),
    "list_jobs": Body("page", "queue"),
    "find_jobs": Body("page", _FILTER_QUEUE, "filter ->> 'order' = 'descending'"),
    **_each("unschedule pause_schedule resume_schedule", Body("named_schedule")),
    **_each("subscribe unsubscribe drop_queue", Body("change_patterns")),
    "change_jobs": Body("change_jobs"),
    **_each("child_counts count_children preview_cancel", Body("by_job_ids")),
    "doctor": Body("doctor"),
    "grant_access": Body("grant_access"),
    "pause_limits": Body("pause_limits"),
    "publish": Body("publish"),
    "queue_series": Body("queue_series"),
    "repair": Body("repair"),
    "revoke_access": Body("revoke_access"),
    "schedule": Body("schedule"),
}

# A listed queue or limit must be one that calls can reach. doctor() reports the others.
_CUSTOM_VIEWS: dict[str, Merge] = {
    **dict.fromkeys(("queue_options", "queues"), Merge("where _placed_on(r.queue) = s.number")),
    "named_limits": Merge(_ROUTED_LIMITS),
    "remote_subscriptions": Merge("group by r.pattern, r.shard"),
}

FUNCTIONS = {
    name: _CUSTOM[name] if function.route == "custom" else _STANDARD[function.route]
    for name, function in _catalog.FUNCTIONS.items()
}

VIEWS = {
    name: _CUSTOM_VIEWS[name] if route == "custom" else Merge()
    for name, route in _catalog.VIEWS.items()
}
