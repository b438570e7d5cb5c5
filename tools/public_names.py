"""The public modules of the package, and their public names at run time."""

from types import FunctionType, ModuleType
from typing import Any

MODULES = (
    "pgq_sql.tasks",
    "pgq_sql.testing",
    "pgq_sql.alembic",
    "pgq_sql.celery",
    "pgq_sql.health",
    "pgq_sql.metrics",
    "pgq_sql.outbox",
    "pgq_sql.router",
    "pgq_sql.tracing",
    "pgq_sql.web",
    "pgq_sql.django",
    "pgq_sql.django.backend",
    "pgq_sql.django.testing",
)
"""The public modules other than `pgq_sql` itself."""


def public(module: ModuleType) -> dict[str, Any]:
    """Return the public names of a module, in order."""
    if hasattr(module, "__all__"):
        return {name: getattr(module, name) for name in module.__all__}
    return {
        name: value
        for name, value in vars(module).items()
        if not name.startswith("_") and getattr(value, "__module__", "") == module.__name__
        if isinstance(value, type | FunctionType)
    }
