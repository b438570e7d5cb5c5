"""Reads a page of a job search, newest or oldest first."""

from __future__ import annotations

import heapq
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice
from operator import itemgetter

from starlette.requests import Request

from ..._sql_interface._job_ids import SHARD_SHIFT, shard_of
from .._common._queries import PAGE, Row, client_of, has_release, integer, page_by_key, select

_FIND = "{schema}.find_jobs(%(filter)s::jsonb || %(order)s::jsonb, %(after)s::bigint, %(n)s::int)"


@dataclass(frozen=True)
class Page:
    """Jobs, and the value of the URL's `parameter` for the page that follows them."""

    jobs: list[Row]
    parameter: str
    following: object


def read_page(request: Request, columns: Sequence[str], job_filter: str) -> Page:
    """Return the newest jobs, or the oldest if the URL has `after` or the schema is at 0002."""
    if "after" not in request.query_params and has_release(request, "0003"):
        return _newest(request, columns, job_filter)
    after = integer("after", request.query_params.get("after", "0"))
    rows = select(request, columns, _FIND, filter=job_filter, order="{}", after=after, n=PAGE + 1)
    jobs, following = page_by_key(rows, "job_id")
    return Page(jobs, "after", following)


def _newest(request: Request, columns: Sequence[str], job_filter: str) -> Page:
    """Merge the newest jobs of each shard. `before` has the last id that was listed of each."""
    words = request.query_params.get("before", "").replace(",", " ").split()
    cursors = {shard_of(job_id): job_id for job_id in (integer("before", word) for word in words)}

    def below(job_id: int) -> list[Row]:
        order = '{"order": "descending"}'
        return select(
            request, columns, _FIND, filter=job_filter, order=order, after=job_id, n=PAGE + 1
        )

    shards = []
    if client_of(request).is_router():
        rows = below(0)
        while rows:
            shard = shard_of(rows[0]["job_id"])
            if shard in cursors:
                rows = below(cursors[shard])
            shards.append([row for row in rows if shard_of(row["job_id"]) == shard])
            rows = below(shard << SHARD_SHIFT) if shard else []
    else:
        shards.append(below(min(cursors.values(), default=0)))
    jobs = list(islice(heapq.merge(*shards, key=itemgetter("enqueued_at"), reverse=True), PAGE))
    cursors |= {shard_of(job["job_id"]): job["job_id"] for job in jobs}
    more = sum(map(len, shards)) > PAGE
    return Page(jobs, "before", ",".join(map(str, cursors.values())) if more else None)
