"""Detects a downgrade of the schema while a worker runs."""

from __future__ import annotations

from .._core._features import Feature

_CLAIM_OPTIONS = frozenset(
    {Feature.NEXT_CLAIM, Feature.EXPECT_COMMITS, Feature.DEFERRED_MAINTENANCE}
)


def has_lost_option(before: frozenset[Feature], after: frozenset[Feature]) -> bool:
    """Return whether `settle_and_claim` has fewer options than at the earlier check."""
    return (after & _CLAIM_OPTIONS) < (before & _CLAIM_OPTIONS)
