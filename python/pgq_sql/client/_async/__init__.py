"""The clients' methods, for asyncio. `make sync` writes `_sync` from here: edit only this."""

from .consume import Consuming
from .control import Controlling
from .inspect import Inspecting
from .produce import Producing
from .schedules import Scheduling

__all__ = ["Consuming", "Controlling", "Inspecting", "Producing", "Scheduling"]
