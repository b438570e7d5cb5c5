"""Seeded random calls from three sessions, with savepoints, rollbacks and terminated backends."""

import pytest

from harness.oracles.state_machine import play
from harness.races.interleaving import staged
from support.schema.injection import inject, redefine, trigger, wrap

FAULTS = {
    "ack ignores the token": wrap(
        "ack", before="$2 := coalesce((select j.token from job j where j.id = $1), $2);"
    ),
    "max_attempts is ignored": wrap(
        "_dead_letter_jobs", before="if $2 = 'max attempts exceeded' then return 0; end if;"
    ),
    "a suspended job can be claimed": trigger(
        "before update on job", "new.run_at := old.run_at;", when="new.run_at = 'infinity'"
    ),
    "a replay forgets the id": redefine("_replayed_id", "return null;"),
}


@pytest.mark.parametrize(
    ("runs", "distinct_results"), [(10, 10), pytest.param(40, 20, marks=pytest.mark.slow)]
)
def test_the_queue_matches_the_model(opened, runs, distinct_results):
    assert len(play(opened, seed=1, runs=runs)) > distinct_results


def test_the_faults_install(conn):
    inject(conn, *FAULTS.values())


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_an_injected_fault_is_detected(server, template, fault):
    with staged(server, template) as stage:
        inject(stage.conn, FAULTS[fault])
        with pytest.raises(AssertionError):
            play(stage, seed=1, runs=1000)
