"""The characters that the logs and the command line escape before they print text."""

import logging
import re
from contextlib import suppress

CONTROLS = re.compile(
    r"[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]+"
)
"""C0, DEL, C1, bidirectional controls, line separators, and surrogates, which cannot be encoded."""


def escaped(text: str) -> str:
    """Replace each control character with its escape sequence in Python."""
    return CONTROLS.sub(lambda found: ascii(found[0])[1:-1], text)


def escape_message(record: logging.LogRecord) -> bool:
    """A log filter that escapes the control characters in a record's message."""
    # Leave a formatting error to the log handler: raised here, it would reach the caller.
    with suppress(Exception):
        message = record.getMessage()
        # Change the record only if necessary: error trackers group records by their template.
        if (safe := escaped(message)) != message:
            record.msg, record.args = safe, ()
    return True
