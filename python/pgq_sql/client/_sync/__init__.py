"""The methods of Client. Generated from `_async` by `make sync`; do not edit."""

from .consume import Consuming
from .control import Controlling
from .failures import InspectingFailures
from .filtering import Filtering
from .groups import ControllingGroups
from .inspect import Inspecting
from .limits import ControllingLimits
from .monitor import Monitoring
from .outbox import Forwarding
from .produce import Producing
from .results import ReadingResults
from .schedules import Scheduling
from .shards import FindingShards
from .steps import Stepping
from .transfer import Transferring


class Methods(
    Producing,
    Forwarding,
    ReadingResults,
    Scheduling,
    Consuming,
    Stepping,
    Controlling,
    ControllingGroups,
    ControllingLimits,
    Transferring,
    Filtering,
    Inspecting,
    Monitoring,
    InspectingFailures,
    FindingShards,
):
    """All groups of methods."""
