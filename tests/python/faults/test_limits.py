"""The checks of `make lab ARGS=limits` report an injected fault, and nothing without one."""

import pytest

from harness.load import limits
from harness.load.limits import Limits, control, enqueue
from support.postgres.sql import scalar
from support.schema.cost import STOPPED_CLOCK
from support.schema.injection import inject, trigger

FAULTS = {
    None: [],
    "window": [trigger("before insert on job", "new.headers := null;", when="new.id > 3")],
    "pause": [trigger("before insert on limit_pause", "return null;")],
    "starved": [trigger("before insert on limit_usage", "new.fits_at := '{}';")],
    "lost": [trigger("before insert on job", "return null;", when="new.id = 2")],
    "unfinished": [trigger("before insert on job", "new.run_at := 'infinity';", when="new.id = 2")],
}
"""Maps each violation to the changes that cause it."""


@pytest.mark.parametrize("violation", FAULTS)
@pytest.mark.fresh
def test_an_injected_fault_is_detected(database, monkeypatch, violation):
    monkeypatch.setattr(limits, "STARVED", 3000)
    run = Limits(database, 0)
    with run.pool.connect() as conn:
        inject(conn, STOPPED_CLOCK)
        conn.execute("set test.seconds = '0 s'")
        run.prepare(conn)
        inject(conn, *FAULTS[violation])

        def add(queue: str, tokens: int) -> None:
            number = len(run.producer.ledger.committed)
            enqueue(conn, queue, number, {"requests": 1, "tokens": tokens})
            run.producer.ledger.record_commit({number: queue})

        def run_jobs() -> None:
            for queue in ("grouped", "plain"):
                scalar(conn, "select count(*) from pgq_sql.pop(%s, 10)", queue)

        add("grouped", 400)
        add("grouped", 0)
        add("plain", 900)
        control(conn, ["requests"])
        run_jobs()
        control(conn, ["requests"], duration=0)
        # The cheap jobs never leave the window empty enough for the expensive one.
        for step in range(1, 30):
            conn.execute(f"set test.seconds = '{0.3 * step:.1f} s'")
            if step < 15:
                add("grouped", 400)
            run_jobs()
        found = run.violations(conn)

    assert [name for name in found if found[name]] == ([violation] if violation else [])
