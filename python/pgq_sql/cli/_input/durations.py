"""Parses the durations of the command line."""

from datetime import timedelta

import typer

from ..._text._duration_parser import parse_duration


def duration(text: str) -> timedelta:
    """Parse a duration, or raise a usage error."""
    try:
        return parse_duration(text)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
