"""What a client needs if the schema, or the role's grants, are those of an earlier release.

This module makes no database calls, so the sync and the async client share it.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress

from psycopg.errors import UndefinedFunction

from ..errors import NotAllowed, VersionMismatch

MISSING_FUNCTION = (VersionMismatch, UndefinedFunction, NotAllowed)
"""The errors of a call if the schema, or the role's privileges, are those of an earlier release."""

# An earlier schema lacks the view, and an error would end the caller's transaction.
CAN_READ_SCHEDULE_OPTIONS = """\
select allowed from pg_catalog.has_table_privilege(pg_catalog.to_regclass(
  pg_catalog.quote_ident(%(schema)s::text) || '.schedule_options'), 'select') allowed"""

_FLAG_OF_0004 = re.compile(r'"(?:sleep|abandoned|retry_limit_given)": true')


def has_flags_of_0004(lines: list[str]) -> bool:
    """Return whether these lines of an export may have fields that release 0003 rejects."""
    return any(map(_FLAG_OF_0004.search, lines))


def lines_for_release(lines: list[str], release: str) -> list[str]:
    """Return the lines of an export as a schema of this release can import them."""
    return [_without_flags(line) for line in lines] if release < "0004" else lines


def _without_flags(line: str) -> str:
    """Remove the fields of a wait or a queue that release 0003 rejects and does not need."""
    if _FLAG_OF_0004.search(line):
        with suppress(ValueError, RecursionError):  # The server reports an invalid line.
            record = json.loads(line)
            match record:
                case {"type": "step"} if "value" not in record:
                    record.pop("sleep", None)
                    record.pop("abandoned", None)
                    return json.dumps(record)
                case {"type": "queue"}:
                    record.pop("retry_limit_given", None)
                    return json.dumps(record)
    return line
