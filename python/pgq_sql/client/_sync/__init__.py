"""The methods of Client. Generated from `_async` by `make sync`; do not edit."""

from .consume import Consuming
from .control import Controlling
from .failures import InspectingFailures
from .filtering import Filtering
from .groups import ControllingGroups
from .inspect import Inspecting
from .monitor import Monitoring
from .outbox import Forwarding
from .produce import Producing
from .results import ReadingResults
from .schedules import Scheduling
from .shards import FindingShards
from .steps import Stepping
from .transfer import Transferring

__all__ = [
    "Consuming",
    "Controlling",
    "ControllingGroups",
    "Filtering",
    "FindingShards",
    "Forwarding",
    "Inspecting",
    "InspectingFailures",
    "Monitoring",
    "Producing",
    "ReadingResults",
    "Scheduling",
    "Stepping",
    "Transferring",
]
