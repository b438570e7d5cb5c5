"""The characters that the logs and the command line escape before they print text."""

import re

CONTROLS = re.compile(
    r"[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]+"
)
"""C0, DEL, C1, bidirectional controls, line separators, and surrogates, which cannot be encoded."""


def escaped(text: str) -> str:
    """Replace each control character with its escape sequence in Python."""
    return CONTROLS.sub(lambda found: ascii(found[0])[1:-1], text)
