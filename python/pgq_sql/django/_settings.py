"""Reads the `PGQ` setting, and the entry of `DATABASES` that it selects."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections
from psycopg.conninfo import make_conninfo
from psycopg.pq import Conninfo


@dataclass(frozen=True)
class Settings:
    """The keys of `PGQ`, in lower case."""

    database: str = DEFAULT_DB_ALIAS
    schema: str = "pgq_sql"
    queues: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    dashboard: Mapping[str, Any] = field(default_factory=dict)


def current() -> Settings:
    """Return the settings. Do not keep them, because tests override settings."""
    given = getattr(settings, "PGQ", {})
    known = [one.name.upper() for one in fields(Settings)]
    if unknown := given.keys() - known:
        raise ImproperlyConfigured(f"PGQ has no key {min(unknown)!r}; use {', '.join(known)}")
    return Settings(**{key.lower(): value for key, value in given.items()})


def alias() -> str:
    """Return the key of the queue's database in `DATABASES`."""
    if (name := current().database) not in connections:
        raise ImproperlyConfigured(f'PGQ["DATABASE"] is {name!r}, which is not in DATABASES')
    return name


def conninfo() -> str:
    """Return the connection string of the database, which is the test database during tests."""
    connection = connections[alias()]
    if connection.vendor != "postgresql":
        raise ImproperlyConfigured(
            f"pgq_sql needs PostgreSQL, but the database {connection.alias!r} is"
            f' {connection.display_name}; select another with PGQ["DATABASE"]'
        )
    parameters = connection.get_connection_params()
    if role := connection.settings_dict["OPTIONS"].get("assume_role"):
        options = parameters.get("options", os.environ.get("PGOPTIONS", ""))
        escaped = re.sub(r"[\s\\]", r"\\\g<0>", role)
        parameters["options"] = f"{options} -c role={escaped}".lstrip()
    keywords = {option.keyword.decode() for option in Conninfo.get_defaults()}
    return make_conninfo(**{key: one for key, one in parameters.items() if key in keywords})
