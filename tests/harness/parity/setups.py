"""The kinds of worker, and the settings that are the same for all workers of a comparison."""

from typing import NamedTuple

LEVELS = ("read committed", "repeatable read", "serializable")
LEVEL_SOURCES = ("database", "role", "connection string", "pool")


class Kind(NamedTuple):
    name: str
    is_async: bool
    has_children: bool


KINDS = (
    Kind("threads", is_async=False, has_children=False),
    Kind("coroutines", is_async=True, has_children=False),
    Kind("children", is_async=False, has_children=True),
    Kind("children with coroutines", is_async=True, has_children=True),
)


class Setup(NamedTuple):
    typed: bool = False
    level: str = "read committed"
    level_source: str = "database"

    def __str__(self):
        return f"{'tasks' if self.typed else 'handlers'}, {self.level} from the {self.level_source}"

    @property
    def forms(self):
        """The forms in which the worker runs each scenario."""
        return ("sync task", "async task") if self.typed else ("handler",)
