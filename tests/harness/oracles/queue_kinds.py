"""The kinds of queue on which the state machine runs. Together they reach every claim path."""

from collections.abc import Mapping
from dataclasses import dataclass, field

CLAIMS = {
    "claim": "claim('q', 'w', %s)",
    "claim_group": "claim_group('q', 'w', %s)",
    "pop": "pop('q', %s)",
    # Every payload exceeds max_bytes, so the call ends with its first job.
    "settle_and_claim": "settle_and_claim('{empty,q}', 'w', %s, max_bytes => 0)",
}


@dataclass(frozen=True)
class Kind:
    """The settings of a queue, and the jobs and claims that a run uses. Times are in minutes."""

    opening: str
    """The first steps of each run, which reach the kind's claim paths whatever the seed.

    A step is `enqueue [GROUP]`, `depend [GROUP]` for a job that depends on the newest one,
    `ack` or `release` (with a delay) of the newest running job, `wait MINUTES`, or a key of CLAIMS
    and the number of jobs.
    """
    claims: tuple[str, ...] = ("claim",)
    groups: tuple[str | None, ...] = (None,)
    dependencies: bool = False
    max_attempts: int = 2
    max_run_time: float | None = None
    max_running: int | None = None
    group_limit: int = 1
    group_order: str = "fifo"
    own_limits: Mapping[str, int] = field(default_factory=dict)
    """The groups that have their own `group_limit`."""
    named_limits: Mapping[str, int] = field(default_factory=dict)
    """The initial amount of each named limit."""

    def slots(self, group: str) -> int:
        return self.own_limits.get(group, self.group_limit)

    def is_tenant(self, group: str | None) -> bool:
        return group is not None and self.slots(group) > 1

    @property
    def has_groups(self) -> bool:
        return any(self.groups)

    @property
    def jobs_interact(self) -> bool:
        """Whether a call may park, unpark, postpone or delay jobs that it does not name."""
        # A suspect has had two expired leases and has an attempt left.
        has_suspects = self.max_attempts > 2
        return self.has_groups or self.dependencies or has_suspects or bool(self.named_limits)


TOKENS = (2, 0, 3, 7, None, 4, 0)
"""Under named limits, successive jobs have these costs. None omits the cost."""

_AMOUNTS = {"requests": 4, "tokens": 5}
_GROUPS = ("a", "a", "b", None)

KINDS = {
    "plain": Kind("enqueue, claim 1"),
    "other claims": Kind(
        "enqueue, enqueue, enqueue, settle_and_claim 2, pop 1",
        claims=("settle_and_claim", "pop"),
    ),
    "dependencies and run limit": Kind(
        "enqueue, depend, claim 2, ack, claim 1, wait 1", dependencies=True, max_run_time=0.5
    ),
    "suspects": Kind(
        "enqueue, enqueue, claim 2, wait 2, claim 2, wait 2, enqueue, claim 2", max_attempts=3
    ),
    "groups and dependencies": Kind(
        "enqueue a, enqueue a, enqueue, depend b, settle_and_claim 2, claim 3, ack, claim 3",
        claims=("claim", "settle_and_claim"),
        groups=_GROUPS,
        dependencies=True,
    ),
    # The second claim meets the third job of a full group, and must widen its scan. The release
    # frees a slot for that job.
    "several slots": Kind(
        "enqueue a, enqueue a, enqueue a, enqueue b, claim 2, claim 1, enqueue, claim_group 2,"
        " ack, ack, release, claim 2",
        claims=("claim", "claim_group"),
        groups=_GROUPS,
        group_limit=2,
    ),
    "round robin": Kind(
        "enqueue a, enqueue a, enqueue b, claim 3", groups=_GROUPS, group_order="round_robin"
    ),
    "batches": Kind(
        "enqueue a, enqueue a, enqueue, enqueue b, claim_group 3",
        claims=("claim_group",),
        groups=_GROUPS,
    ),
    "limits": Kind(
        "enqueue a, enqueue a, enqueue a, enqueue b, enqueue, claim 3, claim 3",
        groups=_GROUPS,
        max_running=3,
        own_limits={"a": 2},
    ),
    # The first three jobs use all tokens, and the fourth is oversized.
    "named limits": Kind(
        "enqueue, enqueue, enqueue, enqueue, enqueue, claim 2, claim 3, wait 2, claim 3",
        claims=("claim", "settle_and_claim", "pop"),
        named_limits=_AMOUNTS,
    ),
    "named limits and groups": Kind(
        "enqueue a, enqueue a, enqueue a, enqueue a, enqueue b, claim_group 5, claim 3",
        claims=("claim", "claim_group"),
        groups=_GROUPS,
        group_limit=2,
        group_order="round_robin",
        named_limits=_AMOUNTS,
    ),
}
