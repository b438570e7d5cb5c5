"""The ways to run a worker, and the incidents that apply to each."""

from dataclasses import dataclass

from lab.week.children import CHILDREN
from lab.week.embedded import EMBEDDED
from lab.week.floods import FLOODS
from lab.week.incidents import INCIDENTS, THREADS
from lab.week.passwords import PASSWORDS
from lab.week.releases import RELEASES
from lab.week.schedules import SCHEDULES


@dataclass(frozen=True)
class Setup:
    incidents: tuple[str, ...]
    is_async: bool = False
    is_embedded: bool = False
    """Whether the worker runs in the lifespan of the FastAPI guide's application."""
    is_celery: bool = False
    is_django: bool = False
    has_children: bool = False


COMMON = (*INCIDENTS, *RELEASES)
CELERY = ("outage", "crashing job", "history", "missing queue", "deployments", "removed schedule")
SETUPS = {
    "threads": Setup((*COMMON, *THREADS, *SCHEDULES, *FLOODS, *PASSWORDS)),
    "coroutines": Setup(COMMON, is_async=True),
    "FastAPI": Setup((*COMMON, *EMBEDDED, *SCHEDULES), is_async=True, is_embedded=True),
    "Django": Setup((*COMMON, *THREADS), is_django=True),
    "Celery": Setup(CELERY, is_celery=True),
    "child processes": Setup((*CHILDREN, *PASSWORDS), has_children=True),
    "Django, child processes": Setup(tuple(CHILDREN), is_django=True, has_children=True),
}
