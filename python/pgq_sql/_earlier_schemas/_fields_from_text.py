"""Recovers the fields that schemas before 0007 do not set, and that a router does not pass on."""

from __future__ import annotations

import re

from .._sql_interface._error_fields import ErrorFields


def completed(fields: ErrorFields) -> ErrorFields:
    """Return the fields of an error, with the missing ones taken from its text."""
    if fields.sqlstate is None:  # this is no database error, so `detail` can be any object
        return fields
    message, detail, hint = fields.message or "", fields.detail or "", fields.hint or ""
    if not fields.item and (item := re.match(r"item (\d+)", detail)):
        fields = fields._replace(item=item[1])
    match fields.sqlstate:
        case "JQ001" if not fields.queue:
            if queue := re.fullmatch(r'queue "(.*)"', detail):
                return fields._replace(queue=queue[1])
        case "JQ005" if not fields.misplaced_option:
            # These are the first words of every result of _setting_hint.
            if hint.startswith("It is ") and (option := re.search(r'option "(.*)"$', detail)):
                return fields._replace(misplaced_option=option[1])
        case "08006" if not fields.shard:
            if shard := re.match(r"shard (\d+)", message):
                return fields._replace(shard=shard[1])
    return fields
