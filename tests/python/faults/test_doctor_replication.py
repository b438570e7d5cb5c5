"""The findings of doctor() that need a standby or another server setting."""

import psycopg
import pytest

from support.fixtures import dbname_of
from support.postgres.private_server import TIMEOUT
from support.postgres.servers import ROOT, wait_until

CLOCK = (ROOT / "tests" / "sql" / "support" / "clock.sql").read_text()
# Dates the current transaction id, so that every earlier snapshot counts as old.
SAMPLE = "insert into pgq_sql.queue_minute (minute, queue_id) values (now(), 0)"


@pytest.mark.lab
def test_what_holds_back_vacuum(private, private_database):
    private.node.set("alter system set max_prepared_transactions = 1")
    private.node.set("alter system set hot_standby_feedback = on")
    private.node.set("alter system set wal_receiver_status_interval = 1")
    private.restart("fast")
    name = dbname_of(private_database)
    with (
        psycopg.connect(private_database, autocommit=True) as owner,
        private.server.admin(name) as admin,
    ):

        def wait_for(finding):
            query = "select severity, detail from pgq_sql.doctor() where finding = %s"
            wait_until(lambda: owner.execute(query, [finding]).fetchall(), TIMEOUT, message=finding)

        admin.execute(CLOCK.encode())
        owner.execute("set test.ahead = '10 min'")
        owner.execute("begin; select pg_current_xact_id(); prepare transaction 'forgotten'")
        wait_for("prepared transaction")
        owner.execute("rollback prepared 'forgotten'")

        with private.standby() as standby, standby.admin() as control, standby.admin() as report:
            report.execute("begin isolation level repeatable read; select 1")
            owner.execute(SAMPLE)
            wait_for("standby holds back vacuum")

            admin.execute("select pg_create_physical_replication_slot('follower')")
            control.execute("alter system set primary_slot_name = 'follower'")
            control.execute("select pg_reload_conf()")
            wait_for("replication slot holds back vacuum")
        inactive = "select from pgq_sql.doctor() where detail = 'not active'"
        wait_until(lambda: owner.execute(inactive).fetchall(), TIMEOUT)
