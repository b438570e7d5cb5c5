"""Importing this package registers every scenario."""

from harness.parity.scenario import SCENARIOS
from harness.parity.scenarios import interruptions, outcomes, steps, transactions

__all__ = ["SCENARIOS", "interruptions", "outcomes", "steps", "transactions"]
