"""Named limits and `rate_limit` agree with a model. See harness/oracles/limit_simulation.py."""

import pytest

from harness.oracles.limit_simulation import simulate
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, trigger, wrap

FAULTS = {
    "a window has no margin": trigger(
        "before insert on limit_usage",
        "new.started_at[cardinality(new.started_at)] := _now() - interval '0.1 s';",
        when="cardinality(new.started_at) > 0",
    ),
    "a start counts too long": trigger(
        "before insert on limit_usage",
        "new.started_at[cardinality(new.started_at)] := _now() + interval '1 us';",
        when="cardinality(new.started_at) > 0",
    ),
    "a change forgets the starts": wrap("set_limit", after="delete from limit_usage;"),
    "a change of a rate forgets the starts": wrap("alter_queue", after="delete from throttle;"),
    "a pause can be shortened": wrap("pause_limits", before="delete from limit_pause;"),
    "costs are ignored": trigger("before insert on job", "new.headers := null;"),
}


@pytest.fixture
def db(conn):
    inject(conn, STOPPED_CLOCK)
    conn.execute("set search_path = pgq_sql")
    return conn


@pytest.mark.parametrize("runs", [3, pytest.param(40, marks=pytest.mark.lab)])
def test_the_limits_match_the_model(db, runs):
    counts = simulate(db, seed=1, runs=runs)

    for case in ("with one possible result", "that a limit stopped", "that the line stopped"):
        assert counts[f"claims {case}"] > 0, case


@pytest.mark.lab
@pytest.mark.parametrize("fault", FAULTS)
def test_an_injected_fault_is_detected(db, fault):
    inject(db, FAULTS[fault])
    with pytest.raises(AssertionError):
        simulate(db, seed=1, runs=20)
