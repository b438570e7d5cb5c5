"""The URLs of the dashboard. Names are parameters, because a path segment cannot hold all text."""

from functools import partial

from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from . import _changes, _jobs, _monitor

_post = partial(Route, methods=["POST"])
_confirmed = partial(Route, methods=["GET", "POST"])

ROUTES: list[Route | Mount] = [
    Route("/", _monitor.overview),
    Route("/queues", _monitor.queues),
    Route("/queue", _monitor.queue),
    Route("/schedules", _monitor.schedules),
    Route("/workers", _monitor.workers),
    Route("/jobs", _jobs.search),
    Route("/jobs/{job_id}", _jobs.job),
    Route("/dead", _jobs.dead),
    _post("/queue/pause", partial(_monitor.set_queue_paused, paused=True)),
    _post("/queue/resume", partial(_monitor.set_queue_paused, paused=False)),
    _post("/schedules/pause", partial(_monitor.set_schedule_paused, paused=True)),
    _post("/schedules/resume", partial(_monitor.set_schedule_paused, paused=False)),
    _confirmed("/jobs/{job_id}/{action}", _changes.one),
    _confirmed("/matching/{action}", _changes.matching),
    _confirmed("/letters/redrive", _changes.letters),
    Mount("/static", StaticFiles(packages=[("pgq_sql.web", "static")])),
]

SECTIONS = sorted({route.path.split("/")[1] for route in ROUTES} - {""})
"""The first segments of the paths."""
