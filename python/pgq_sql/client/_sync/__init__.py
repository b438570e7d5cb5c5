"""The clients' methods, for threads. Written by `make sync` from `_async`: edit there."""

from .consume import Consuming
from .control import Controlling
from .inspect import Inspecting
from .produce import Producing
from .schedules import Scheduling

__all__ = ["Consuming", "Controlling", "Inspecting", "Producing", "Scheduling"]
