"""Installs and configures a router: a PL/Proxy database that forwards calls to shards."""

from ..models import Shard
from ._admin import add_shard, grant, install, place, script, shards, upgrade
from ._move import RecoveredMove, move, recover

__all__ = [
    "RecoveredMove",
    "Shard",
    "add_shard",
    "grant",
    "install",
    "move",
    "place",
    "recover",
    "script",
    "shards",
    "upgrade",
]
