"""The options for the end of the pause of a queue or a group."""

from datetime import UTC, datetime, timedelta
from typing import Annotated

import typer

from .options import interval_option, timestamp_option

Until = Annotated[datetime | None, timestamp_option("End of the pause.")]
Duration = Annotated[timedelta | None, interval_option("Length of the pause, instead of --until.")]


def check_end(until: datetime | None, duration: timedelta | None) -> None:
    """Reject both options together, and a time that has passed."""
    if until and duration:
        raise typer.BadParameter("--duration cannot be used with --until")
    if until and until <= datetime.now(UTC):
        raise typer.BadParameter(f"{until.isoformat()} has passed", param_hint="--until")
