"""The functions with which the SQL and Python references begin and end."""

import re
from pathlib import Path

SCHEMA_COMMENT = Path(__file__).resolve().parents[1] / "sql/functions/install/_schema_comment.sql"

EVERYDAY: dict[str, list[str]] = {
    task: names.split(", ")
    for task, names in re.findall(r"'  (\w+): ([\w, ]+)'", SCHEMA_COMMENT.read_text("utf-8"))
}
"""The everyday functions by task, as the schema's comment lists them."""

TOOL_TASKS = {
    "Run a worker": """settle_and_claim poll_queues poll_queues_expecting_commits claim_delay_ms
        wait_begin wait_end wait_advice report_worker reserve_sweep declare_schedules
        report_schedules get_queue_limits min_client_version apply_task_options""",
    "Run steps in a worker": "fail_step begin_step restart_attempts rerun_for_children",
    "Forward and route jobs": "deliver_outbox set_remote_subscriptions",
    "Apply an action once": "begin_action end_action",
    "Export metrics": "queue_metrics stall_metrics crashing_jobs",
}
"""The functions that only workers and tools call, by task."""

FOR_TOOLS = [name for names in TOOL_TASKS.values() for name in names.split()]

TOOLS_NOTE = """\
Workers, the outbox forwarder, the router, the dashboard and the metrics exporter make these calls.
You need them only to write such a program yourself.
"""


def everyday_rows(page: str = "") -> list[tuple[str, str]]:
    """Return each everyday task with links to the entries of its functions on `page`."""
    return [
        (task, ", ".join(f"[{name}]({page}#{name})" for name in names))
        for task, names in EVERYDAY.items()
    ]
