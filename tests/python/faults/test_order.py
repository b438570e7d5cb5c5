"""Group order, limits and dependencies hold under random concurrent transactions.

tests/python/races tests the individual races deterministically. `make lab ARGS=histories` is the
long form.
"""

from dataclasses import replace

import pytest

from harness.load.order import Order, Plan
from harness.load.order_faults import FAULTS

pytestmark = pytest.mark.lab

PLANS: dict[str, Plan] = {
    "default": Plan(1, duration=3),
    "injected pauses": Plan(2, duration=2, pauses=True, admins=3, groups=1),
    "round robin": Plan(3, duration=3, group_order="round_robin"),
    "round robin with pauses": Plan(4, duration=2, pauses=True, group_order="round_robin"),
}
DETECTION_PLAN = Plan(1, duration=1.2, killers=0, visibility_timeout=0.7)


@pytest.mark.parametrize("plan", PLANS.values(), ids=PLANS)
def test_order_and_limits_hold(database, plan):
    order = Order(database, plan)

    violations = order.run()

    assert not any(violations.values()), violations
    assert len(order.history.ends) > 30


@pytest.mark.parametrize("fault", FAULTS)
def test_an_injected_fault_is_detected(server, template, fault):
    # Detection depends on the interleaving, so a single run may miss the fault.
    expected, changes = FAULTS[fault]
    for seed in range(30):
        plan = replace(DETECTION_PLAN, seed=seed)
        with server.database(template) as name:
            violations = Order(server.dsn(name, server.owner), plan, *changes).run()
        if violations[expected]:
            return
    pytest.fail("not detected in 30 runs")
