"""The pages that count dead jobs and retrying jobs by error."""

from __future__ import annotations

from collections.abc import Callable

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from ...client._figures import BOUND, LIVE, UNSAMPLED_BOUND, Group
from ...errors import QueueNotFound
from .._common._counts import figures, stored
from .._common._database import describe
from .._common._queries import client_of, has_release, page_by_position, queue_names
from .._common._render import render
from ._filter import NO_ERROR

_DEAD_PER_QUEUE = 50


def dead(request: Request) -> Response:
    """Count dead jobs and dead letters by error."""
    bound = BOUND if request.query_params.get("queue") else _DEAD_PER_QUEUE
    return _by_error(request, "dead", client_of(request).count_dead_by_error, bound)


def retrying(request: Request) -> Response:
    """Count retrying jobs by error."""
    if not has_release(request, "0004"):
        raise HTTPException(404, "This page requires schema release 0004. Run `pgq migrate`.")
    count = client_of(request).count_retrying_by_error
    return _by_error(request, "retrying", lambda q, n: count({"queue": q} if q else {}, n), BOUND)


def _by_error(
    request: Request, state: str, count: Callable[[str | None, int], list[Group]], bound: int
) -> Response:
    queue = request.query_params.get("queue") or None
    known, queues = figures(request), queue_names(request)
    try:
        rows = known.read(count, queue, bound)
    except QueueNotFound as error:
        raise HTTPException(*describe(error, queues)) from error
    groups, following = page_by_position(request, known.errors(rows, state))
    # A large queue has no row if the bound hides all its retrying jobs.
    may_lack_rows = state == "retrying" and known.is_large(queue)
    if may_lack_rows and not known.has_sample:
        may_lack_rows = stored(request, LIVE, queue).value >= UNSAMPLED_BOUND
    return render(
        request,
        state,
        queue=queue,
        queue_names=queues,
        groups=groups,
        next=following,
        exact=all(row.exact for row in rows) and not may_lack_rows,
        can_select=has_release(request, "0003"),
        no_error=NO_ERROR,
    )
