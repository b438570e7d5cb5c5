"""The Django app. Requires the `django` extra.

`tasks` is the project's `Tasks` object, and `client` and `async_client` are its clients. They use
the database that the settings name at the time of each call, and join the current `atomic()` block.
"""

from ._ack import atomic_ack
from ._connections import async_client, client
from ._registry import tasks

__all__ = ["async_client", "atomic_ack", "client", "tasks"]
