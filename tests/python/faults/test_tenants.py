"""The checks of `make lab ARGS=tenants` report an injected fault, and nothing without one."""

import pytest

from harness.load.tenant_actors import HOUR, claim, control
from harness.load.tenants import Plan, Tenants
from support.schema.injection import NO_SWEEP, redefine, trigger

FAULTS = {
    None: [],
    "rate": [trigger("before insert on group_throttle", "return null;")],
    "pause": [trigger("before update on group_setting", "new.paused_until := null;")],
    "slots": [trigger("before insert on group_setting", "new.group_limit := new.group_limit + 1;")],
    "order": [
        trigger(
            "after insert on job",
            "update job set run_at = new.run_at + '1 us' where id = 1;",
            when="new.id = 2",
        )
    ],
    "unfinished": [redefine("_wake_groups", "return;")],
}
"""Maps each violation to the changes that cause it."""


@pytest.mark.parametrize("violation", FAULTS)
@pytest.mark.fresh
def test_an_injected_fault_is_detected(database, violation):
    tenants = Tenants(database, Plan(0, "fifo", 1, lease=HOUR), NO_SWEEP, *FAULTS[violation])
    with tenants.pool.connect() as conn:
        tenants.prepare(conn)

        def run_jobs() -> None:
            leases = claim(conn, "claim", 10)
            while leases:
                leases = claim(conn, "settle_and_claim", 10, leases)

        for key in ["ordered"] * 2 + ["limited"] * 4:
            conn.execute("select pgq_sql.enqueue('q', group_key => %s)", [key])
        control(conn, "set_group_limits", "limited", slots=2, rate=3, interval=HOUR)
        control(conn, "pause_group", "limited")
        run_jobs()
        control(conn, "resume_group", "limited")
        run_jobs()
        control(conn, "set_group_limits", "limited")
        run_jobs()
        found = tenants.violations(conn)

    assert [name for name in found if found[name]] == ([violation] if violation else [])
