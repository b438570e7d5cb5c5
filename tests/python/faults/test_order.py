"""Groups, limits and trees hold whatever transactions do; test_order_races has some races alone.

Short runs, and planted faults that must show in a few: `make stress ARGS='--kind order'` is the
long random form.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from harness.load.order import Order, Plan
from harness.load.order_faults import FAULTS

if TYPE_CHECKING:
    from support.servers import Server

PLANS: dict[str, Plan] = {
    "all at once": Plan(1, duration=3),
    "slow spots": Plan(2, duration=2, slow_spots=True, admins=3, groups=1),
}
CATCHER = Plan(1, duration=1.2, killers=0, visibility_timeout=0.7)


@pytest.mark.parametrize("plan", PLANS.values(), ids=PLANS)
def test_all_have_their_turn(database: str, plan: Plan) -> None:
    order = Order(database, plan).run()

    assert {name: ids for name, ids in order.faults().items() if ids} == {}
    assert len(order.history.ends) > 30


@pytest.mark.parametrize("fault", FAULTS)
def test_a_planted_fault_is_noticed(server: Server, template: str, fault: str) -> None:
    # What goes wrong depends on who comes first: some show in every second run only.
    shows, changes = FAULTS[fault]
    for seed in range(30):
        with server.database(template) as name:
            dsn = server.dsn(name, server.owner)
            order = Order(dsn, replace(CATCHER, seed=seed), *changes).run()
        if order.faults()[shows]:
            return
    pytest.fail("not noticed in thirty runs")
