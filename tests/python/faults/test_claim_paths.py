"""The count of leases on each claim path."""

import pytest

from harness import claim_paths

pytestmark = pytest.mark.fresh


def test_a_queue_with_a_group_leaves_the_plain_path_unreached(database, conn):
    claim_paths.observe(database)
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('grouped'), create_queue('plain')")
    conn.execute("select enqueue('grouped', group_key => 'a'), enqueue('grouped')")
    conn.execute("select claim('grouped', 'w', 2)")
    # Neither an empty claim nor one that is rolled back counts.
    conn.execute("select claim('plain', 'w')")
    conn.execute("select enqueue('plain')")
    with conn.transaction(force_rollback=True):
        conn.execute("select claim('plain', 'w')")

    leases = claim_paths.leases(database)

    assert leases == {"groups with one slot": 1, "ungrouped jobs in rounds": 1}
    assert claim_paths.unreached(leases, ["plain", "groups with one slot"]) == [
        'the claim path "plain" was never reached'
    ]


def test_a_claim_does_not_inherit_the_paths_of_an_earlier_one(database, conn):
    claim_paths.observe(database)
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('q')")
    conn.execute("select enqueue('q'), enqueue('q')")
    with conn.transaction():
        conn.execute("select settle_and_claim('{q}', 'w', max_bytes => 0)")
        conn.execute("select claim('q', 'w')")

    assert claim_paths.leases(database) == {"plain": 2, "plain with max_bytes": 1}
