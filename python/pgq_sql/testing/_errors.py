"""The errors of a drain that cannot end."""


class Runaway(AssertionError):
    """The queues never became empty, probably because a handler keeps enqueuing or snoozing."""

    __module__ = "pgq_sql.testing"


class Stalled(AssertionError):
    """A drain cannot run the job of a wait that has no timeout, or cannot skip a rate limit."""

    __module__ = "pgq_sql.testing"
