"""Names the capability that a call requires, where it is not the one that a caller would expect."""

from collections.abc import Iterator
from contextlib import contextmanager

from ..errors import NotAllowed


@contextmanager
def requires(capability: str) -> Iterator[None]:
    """Record the capability in a `NotAllowed` error, and name it in the error's hint."""
    try:
        yield
    except NotAllowed as error:
        vars(error)["_capability"] = capability
        if not error.hint:
            error.hint = f"This requires the {capability} capability. Grant it with grant_access."
            error.add_note(f"hint: {error.hint}")
        raise


def missing_capability(error: NotAllowed, default: str) -> str:
    """Return the capability that `requires` has recorded, or the default."""
    return str(vars(error).get("_capability", default))
