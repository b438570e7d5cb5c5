"""Seeded random calls from three sessions, with savepoints, rollbacks and terminated backends."""

import pytest

from harness import claim_paths
from harness.oracles.state_machine import play, play_kind
from harness.races.interleaving import staged
from support.schema.injection import inject, redefine, replace_at, trigger, wrap


def ignore_leases(conn):
    # A watermark hides leased jobs at varying times, and Hypothesis must be able to repeat a run.
    inject(conn, replace_at("claim lease check", ""), redefine("_watermark", "return;"))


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
CLAIM_FAULTS = {
    "the plain claim ignores leases": ("plain", ignore_leases),
    "dependencies are not evaluated": (
        "dependencies and run limit",
        redefine("_evaluate_dependencies", "return 0;"),
    ),
    "max_run_time is ignored": (
        "dependencies and run limit",
        redefine("_record_deadline", "return null;"),
    ),
    "max_bytes is ignored": ("other claims", redefine("_count_within_bytes", "return $2;")),
    "suspects run together": ("suspects", redefine("_release_suspects", "return '{}';")),
    "a group has an extra slot": (
        "several slots",
        wrap("_next_in_groups", before="$1.group_limit := $1.group_limit + 1;"),
    ),
    "a delayed job keeps its position in a tenant": (
        "several slots",
        redefine("_free_tenant_slots", "return;"),
    ),
    "a batch is empty": ("batches", redefine("_lock_group_batch", "return '{}';")),
    "max_running is ignored": (
        "limits",
        wrap("_lock_limit_usage", after="result.job_ids := '{}';"),
    ),
    "costs are ignored": ("named limits", trigger("before insert on job", "new.headers := null;")),
    "a named limit is never paused": (
        "named limits and groups",
        trigger("before insert on limit_pause", "return null;"),
    ),
}
"""Faults in the choice of jobs, each with the kind of queue that must reveal it."""


@pytest.fixture
def stage(server, template):
    with staged(server, template) as opened:
        yield opened


@pytest.mark.parametrize(
    ("runs", "distinct_results"), [(10, 10), pytest.param(40, 20, marks=pytest.mark.lab)]
)
def test_the_queue_matches_the_model(stage, runs, distinct_results):
    claim_paths.observe(stage.dsn)

    assert len(play(stage, seed=1, runs=runs)) > distinct_results
    assert claim_paths.unreached(claim_paths.leases(stage.dsn)) == []


@pytest.mark.fresh
def test_the_faults_install(conn):
    inject(conn, *FAULTS.values(), *(change for _, change in CLAIM_FAULTS.values()))


@pytest.mark.lab
@pytest.mark.parametrize("fault", FAULTS)
def test_an_injected_fault_is_detected(stage, fault):
    inject(stage.conn, FAULTS[fault])
    with pytest.raises(AssertionError):
        play_kind(stage, "plain", seed=1, runs=1000)


@pytest.mark.lab
@pytest.mark.parametrize("fault", CLAIM_FAULTS)
def test_a_wrong_choice_of_jobs_is_detected(stage, fault):
    kind, change = CLAIM_FAULTS[fault]
    inject(stage.conn, change)
    with pytest.raises(AssertionError):
        play_kind(stage, kind, seed=1, runs=100)


@pytest.mark.lab
@pytest.mark.parametrize("path", claim_paths.PATHS)
def test_a_wrong_lease_on_one_claim_path_is_detected(stage, path):
    claim_paths.observe(stage.dsn)
    fault = "update job set token = token + 1 where id = new.job_id;"
    only_there = f"'{path}' = any (new.paths)"
    inject(stage.conn, trigger("after insert on claim_paths.lease", fault, when=only_there))
    with pytest.raises(AssertionError):
        play(stage, seed=1, runs=1)
