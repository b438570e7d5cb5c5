"""A claim with its own timeout notes a period even if its snapshot is outdated."""

import psycopg


def test_a_period_replaced_after_the_snapshot_does_not_fail_the_claim(database):
    with (
        psycopg.connect(database, autocommit=True) as other,
        psycopg.connect(database) as old,
    ):
        other.execute("select pgq_sql.create_queue('q')")
        other.execute("select pgq_sql.enqueue('q')")
        # The period ends just before the lease will, so the claim tries to replace it.
        other.execute(
            "insert into pgq_sql.custom_lease select id, now(), now() + '1 hour' from pgq_sql.queue"
        )
        old.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        old.execute("select")
        other.execute("delete from pgq_sql.custom_lease")
        claimed = old.execute("select job_id from pgq_sql.claim('q', 'w', 1, '1 hour')").fetchall()
        old.commit()
        assert claimed == [(1,)]
        assert other.execute("select pgq_sql.get_started_at(1)").fetchone() == (None,)
