"""Lays out the tree and the dependencies around a job, for `graph.html`."""

from __future__ import annotations

from collections import Counter

from starlette.requests import Request

from ...models import JobLink
from .._common._queries import Row, client_of, select

MAX_LINKS = 30
WIDTH, HEIGHT = 148, 46
COLUMN, ROW, MARGIN = 188, 60, 8


def related_jobs(request: Request, job_id: int) -> Row | None:
    """Return the nodes, the edges and the size of the picture, or None if the job has no links."""
    found = client_of(request).job_links(job_id, MAX_LINKS + 1)
    if not (links := found[:MAX_LINKS]):
        return None
    places = _places(links)
    nodes = select(
        request,
        ["id as job_id", "coalesce(queue, '') as queue", "coalesce(state, 'ended') as state"],
        "unnest(%(ids)s::bigint[]) id left join {schema}.get_job(id) on true",
        ids=list(places),
    )
    for node in nodes:
        x, y = places[node["job_id"]]
        node.update(x=x, y=y, width=WIDTH, height=HEIGHT)
    return {
        "nodes": nodes,
        "edges": [(_path(*places[to.job_id], *places[to.waits_for]), to.kind) for to in links],
        "width": max(x for x, _ in places.values()) + WIDTH + MARGIN,
        "height": max(y for _, y in places.values()) + HEIGHT + MARGIN,
        "truncated": len(found) > MAX_LINKS,
        "children": next(iter(client_of(request).child_counts([job_id])), None),
    }


def _places(links: list[JobLink]) -> dict[int, tuple[int, int]]:
    """Place each job to the right of all jobs that wait for it, and not above the first of them."""
    columns = {job: 0 for link in links for job in (link.job_id, link.waits_for)}
    for link in links * len(links):
        columns[link.waits_for] = max(columns[link.waits_for], columns[link.job_id] + 1)
    rows: dict[int, int] = {}
    free: Counter[int] = Counter()

    def top(job: int) -> int:
        return min((rows.get(to.job_id, 0) for to in links if to.waits_for == job), default=0)

    for column in sorted(set(columns.values())):
        for row, job in sorted((top(job), job) for job in columns if columns[job] == column):
            rows[job] = max(row, free[column])
            free[column] = rows[job] + 1
    return {job: (MARGIN + columns[job] * COLUMN, MARGIN + row * ROW) for job, row in rows.items()}


def _path(x: int, y: int, to_x: int, to_y: int) -> str:
    """Return the SVG path between two nodes. It crosses other columns between their rows."""
    gap = COLUMN - WIDTH

    def curve(rise: int) -> str:
        return f"c{gap // 2} 0 {gap // 4} {rise} {gap} {rise}"

    start = f"M{x + WIDTH} {y + HEIGHT // 2}"
    if to_x - x == COLUMN:
        return start + curve(to_y - y)
    return f"{start}{curve(to_y - y - ROW // 2)}H{to_x - gap}{curve(ROW // 2)}"
