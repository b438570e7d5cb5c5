"""Records the plans of the statements inside functions, using auto_explain."""

import json
import re
from dataclasses import dataclass
from typing import Any

import psycopg
import pytest

# These tables have no size limit, so no call may scan them in full.
GROWING = frozenset(
    {"job", "link", "dead_job", "done_job", "dedup", "mark", "lane", "subscription"}
    | {"remote_subscription", "job_step"}
)
# The conditions that must appear in each index's Index Cond, rather than in a filter.
BOUNDS = {
    "job_claim": ("(lane_id = ", "(ROW(run_at, id) >= ROW("),
    "job_pkey": ("(id = ",),
    "job_expires": ("(expires_at <= ",),
    "job_line": ("((lane_id >> 16) = ", "(group_key = ", "(turn "),
    "job_place": ("((lane_id >> 16) = ", "(group_key = "),
    "job_waits": ("(waits_for = ",),
    "job_step_pkey": ("(job_id = ",),
    "job_step_sweep": ("(sweep_at <= ",),
    "mark_pkey": ("(lane_id = ",),
    "lane_id": ("(id >= ", "(id <= "),
    "dead_job_pkey": ("(id = ",),
    "dead_job_dead_at": ("(queue_id = ", "(dead_at < "),
    "dead_job_blocks": ("(queue_id = ", "(group_key = "),
    # PostgreSQL 18 may scan all of it while the table is small, so only the row limit applies.
    "link_of": (),
    "link_on": ("(on_id = ",),
    "dedup_pkey": ("(queue_id = ", "(key "),
    "dedup_sweep": ("(queue_id = ", "(sweep_at "),
    "subscription_words": ("(pattern || ",),
    "remote_subscription_words": ("(pattern || ",),
    "subscription_pkey": ("(queue_id = ",),
    # Read from either end with a LIMIT, so only the row limit applies.
    "done_job_timezone_idx": (),
    "done_job_pkey": ("(id = ",),
    "done_job_queue_id_done_at_idx": ("(queue_id = ", "(done_at > "),
}
# The partitions of history count as one table.
PARTITION = re.compile(r"^done_job_(ring_\d+|long|permanent)(?=_|$)")


@dataclass(frozen=True)
class Plan:
    """An executed statement and its plan, in EXPLAIN's JSON format."""

    statement: str
    root: dict[str, Any]

    def nodes(self):
        pending = [self.root]
        while pending:
            node = pending.pop()
            yield node
            pending += node.get("Plans", [])

    @property
    def buffers(self):
        """The pages accessed, including those of nested statements."""
        return int(self.root["Shared Hit Blocks"]) + int(self.root["Shared Read Blocks"])

    def scans(self):
        """Return the scans of the growing tables."""
        return [
            Scan(node)
            for node in self.nodes()
            if Scan(node).table in GROWING and node["Node Type"] != "ModifyTable"
        ]

    def excessive_scans(self, max_rows, extra_bounds=()):
        """Describe each unbounded scan, and each scan or sort of more than `max_rows` rows.

        `extra_bounds` gives index conditions that are accepted in addition to BOUNDS.
        """
        text = " ".join(self.statement.split())[:70]
        faults = [
            f"{scan}: {text}"
            for scan in self.scans()
            if not scan.bounded(BOUNDS) and not scan.bounded(extra_bounds)
        ]
        for node in self.nodes():
            scan = Scan(node)
            if (scan.table in GROWING or scan.kind.endswith("Sort")) and scan.rows > max_rows:
                faults.append(f"{scan}, {scan.rows} rows: {text}")
        return faults


@dataclass(frozen=True)
class Scan:
    """A node that reads rows."""

    node: dict[str, Any]

    def __str__(self):
        return f"{self.kind} {self.index} on {self.table}"

    @property
    def table(self):
        return PARTITION.sub("done_job", str(self.node.get("Relation Name", "")))

    @property
    def kind(self):
        return str(self.node["Node Type"])

    @property
    def index(self):
        return PARTITION.sub("done_job", str(self.node.get("Index Name", "")))

    def bounded(self, bounds):
        """Return whether it reads one index range, or rows by their ctid."""
        if self.kind == "Tid Range Scan":
            return all(part in self.node["TID Cond"] for part in ("(ctid >= ", "(ctid < "))
        if self.kind == "Tid Scan":
            return str(self.node.get("TID Cond", "")).startswith("(ctid = ")
        condition = str(self.node.get("Index Cond", ""))
        return (
            self.kind in ("Index Scan", "Index Only Scan")
            and self.index in bounds
            and all(part in condition for part in bounds[self.index])
        )

    @property
    def rows(self):
        """The rows read, including those that a filter removed."""
        each = float(self.node["Actual Rows"]) + float(self.node.get("Rows Removed by Filter", 0))
        return round(each * int(self.node["Actual Loops"]))

    @property
    def pages(self):
        return int(self.node["Shared Hit Blocks"]) + int(self.node["Shared Read Blocks"])


class PlanRecorder:
    """Records the plans of a superuser session's statements, including nested ones."""

    def __init__(self, conn):
        self.conn = conn
        self.recording = True
        self._messages = []
        conn.add_notice_handler(self._record)
        try:
            conn.execute("load 'auto_explain'")
        except psycopg.Error as error:
            pytest.skip(f"auto_explain is not available: {error}")
        for setting, value in (
            ("log_analyze", "on"),
            ("log_buffers", "on"),
            ("log_timing", "off"),
            ("log_nested_statements", "on"),
            ("log_format", "json"),
        ):
            conn.execute(f"set auto_explain.{setting} = {value}".encode())

    def _record(self, diagnostic):
        self._messages.append(diagnostic.message_primary or "")

    def run(self, query, parameters=()):
        """Run a query without recording, and return its rows."""
        return self.conn.execute(query.encode(), parameters).fetchall()

    def plans(self, query, parameters=()):
        """Run a query and return all executed plans. The query's own plan is last."""
        if not self.recording:
            self.run(query, parameters)
            return []
        self.conn.execute("set auto_explain.log_min_duration = 0; set client_min_messages = log")
        self._messages.clear()
        try:
            self.run(query, parameters)
        finally:
            self.conn.execute("set auto_explain.log_min_duration = -1; reset client_min_messages")
        trees = [
            json.loads(text.partition("plan:\n")[2]) for text in self._messages if "plan:\n" in text
        ]
        return [Plan(tree["Query Text"], tree["Plan"]) for tree in trees if "Plan" in tree]
