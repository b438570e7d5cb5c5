"""Names the reasons of `largest_groups` for a list of groups."""

_LABELS = {"group": "all slots in use", "paused": "queue paused", "backoff": "retry delay"}
"""The reasons whose own names are unclear next to a group."""


def group_reason(reason: str | None) -> str:
    """Return the label of a reason, which is empty if nothing holds the group back."""
    return _LABELS.get(reason, reason) if reason else ""
