"""Random concurrent transactions lose, duplicate and strand no job.

tests/python/races tests the individual races deterministically. `make lab ARGS=histories` is the
long form.
"""

from dataclasses import replace

import pytest

from harness.load.actors import ISOLATION
from harness.load.stress import Plan, Stress
from harness.load.stress_faults import FAULTS

pytestmark = pytest.mark.lab

UNSWEPT = Plan(1, duration=3, sweeps=False)
SWEPT = Plan(1, duration=3, abandon=0.2, visibility_timeout=0.2)
SHORT_TRANSACTIONS = replace(UNSWEPT, pauses=True, longest_hold=0.02, producers=3)

PLANS: dict[str, Plan] = {
    "watermarks without sweeps": UNSWEPT,
    "old snapshots": replace(UNSWEPT, claim_isolation=ISOLATION, holders=1),
    "injected pauses": SHORT_TRANSACTIONS,
    "heartbeats during settlement": Plan(
        1, duration=2, renewers=6, work=0.02, longest_hold=0.05, priorities=tuple(range(8))
    ),
    "sweeps, kills, late producers": replace(
        SWEPT, killers=1, holders=1, sweepers=1, longest_hold=4.0, max_attempts=3
    ),
}
# For each fault, a plan that exposes it quickly and passes on a correct engine.
DETECTION_PLANS: dict[str, Plan] = {
    "clock read before the bucket lock": SHORT_TRANSACTIONS,
    "watermark skips locked jobs": replace(UNSWEPT, claim_rollback=0.4),
    "old snapshot writes a watermark": replace(UNSWEPT, claim_isolation=("repeatable read",)),
    "horizon derived from xmax": UNSWEPT,
    "open producers are ignored": UNSWEPT,
    "tail passes open producers": replace(SWEPT, duration=6, longest_hold=4.0),
    "claim ignores leases": replace(UNSWEPT, retry=0, release=0),
    "expired lease deletes the job": SWEPT,
}


@pytest.mark.parametrize("plan", PLANS.values(), ids=PLANS)
def test_nothing_is_lost_doubled_or_stranded(database, plan):
    stress = Stress(database, plan)

    violations = stress.run()

    assert not any(violations.values()), violations
    assert len(stress.ledger.acked) > 30


@pytest.mark.parametrize("fault", FAULTS)
def test_an_injected_fault_is_detected(server, template, fault):
    # Detection depends on the interleaving, so a single run may miss the fault.
    for seed in range(10):
        plan = replace(DETECTION_PLANS[fault], seed=seed, stop_at_violation=True)
        with server.database(template) as name:
            violations = Stress(server.dsn(name, server.owner), plan, *FAULTS[fault]).run()
        if any(violations.values()):
            return
    pytest.fail("not detected in 10 runs")
