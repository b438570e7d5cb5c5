"""The upgrade to 0013 frees the slots that waiting parents keep from their children."""

import pytest

from support.install.upgrade import column, installed, migrate

UNDER_0012 = """
select create_queue('q');
select enqueue('q', group_key => 'g'), enqueue('q', group_key => 'h');
select count(*) from claim('q', 'w', 2);
select enqueue('q', '"child"', group_key => 'g', parent_id => 1), enqueue('q', group_key => 'h');
select wait_for(1, 1, 'go'), wait_for(2, 1, 'go');
select claim('q', 'w')
"""


@pytest.fixture(scope="module")
def template(server):
    with installed(server, "0012", UNDER_0012) as name:
        yield name


def test_a_child_that_is_parked_behind_its_parent_runs(connect):
    conn = connect(options="-c search_path=pgq_sql")
    claim = "select payload from claim('q', 'w', 10)"
    assert column(conn, claim) == []
    migrate(conn)
    assert column(conn, claim) == ["child"]
