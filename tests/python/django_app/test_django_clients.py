"""The app's clients follow the settings and join Django's transactions."""

from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

TASKS = """
from pgq_sql.django import tasks

@tasks.task()
def add(a: int) -> int:
    return a + 1

tasks.schedule(add.prepare(0), cron="0 0 29 2 *")
"""


@pytest.fixture
def project(project, client):
    client.create_queue("default", keep_done=timedelta(hours=1))
    project.write("shop/tasks.py", TASKS)
    return project


def test_calls_join_atomic(project):
    project.write(
        "settings.py", 'DATABASES["default"]["OPTIONS"] = {"pool": True, "isolation_level": 3}'
    )
    project.python("-c", """if True:
        import os
        from shop.tasks import add  # Django has no settings yet

        import django
        from asgiref.sync import async_to_sync
        from django.db import connection, transaction
        from pgq_sql import InvalidState
        from pgq_sql.django import async_client, client, tasks

        os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
        django.setup()
        with transaction.atomic():
            jobs = [add.enqueue(1), async_to_sync(add.async_enqueue)(2)]
            kept = add.using(autocommit=True).enqueue(3)
            assert all(async_to_sync(async_client.get_job)(job.job_id) for job in jobs)
            assert not client.is_router()
            assert sum('"task"' in line for line in client.export_jobs()) == 2
            for wait in (jobs[0].result, async_to_sync(jobs[1].async_result)):
                try:
                    wait(0)
                except InvalidState as error:
                    assert "not committed" in str(error)
                else:
                    raise AssertionError
            transaction.set_rollback(True)
        assert not any(client.get_job(job.job_id) for job in jobs)

        with transaction.atomic():
            assert client.get_result(kept.job_id).state == "live"  # takes the snapshot
            assert tasks.worker().run(until_idle=True).acked == 1
            assert kept.result(0) == 4
        connection.close_pool()
    """)  # fmt: skip


def test_connections_follow_the_settings(project, conn, role, server):
    name = conninfo_to_dict(role())["user"]
    server.execute(f"grant {name} to {conn.info.user}")
    project.write(
        "settings.py",
        f"""
        queue = DATABASES["default"] | {{"OPTIONS": {{"assume_role": {name!r}}}}}
        DATABASES = {{"default": {{"ENGINE": "django.db.backends.sqlite3"}}, "queue": queue}}
        PGQ = {{"DATABASE": "queue"}}
        """,
    )
    project.script(f"""
        import unittest
        from asgiref.sync import async_to_sync
        from django.core.exceptions import ImproperlyConfigured
        from django.db import connections
        from django.test import SimpleTestCase
        from pgq_sql.client._internal import database_of
        from pgq_sql.django import _settings, client, tasks
        from shop.tasks import add

        class WithoutDatabase(SimpleTestCase):
            def test_every_connection_is_refused(self):
                outside = add.using(autocommit=True)
                for call in (
                    lambda: add.enqueue(1),
                    lambda: outside.enqueue(1),
                    lambda: async_to_sync(add.async_enqueue)(1),
                    lambda: async_to_sync(outside.async_enqueue)(1),
                    lambda: tasks.worker().run(until_idle=True),
                    database_of(client).borrow().__enter__,
                    _settings.conninfo,
                ):
                    self.assertRaisesMessage(AssertionError, "not allowed", call)

            def test_wrong_database(self):
                for alias, message in ("default", "is SQLite"), ("typo", "not in DATABASES"):
                    with self.settings(PGQ={{"DATABASE": alias}}):
                        self.assertRaisesMessage(ImproperlyConfigured, message, add.enqueue, 1)

        assert unittest.main(exit=False).result.wasSuccessful()

        def identity():
            with database_of(client).borrow() as own:
                return own.execute("select current_user, current_database()").fetchone()

        assert identity() == ({name!r}, {conn.info.dbname!r})
        connections["queue"].settings_dict["NAME"] = "postgres"  # as the test runner does
        assert identity() == ({name!r}, "postgres")
    """)
    assert conn.execute("select count(*) from pgq_sql.jobs").fetchone() == (0,)


def test_each_connection_gets_the_current_password(project):
    project.write("tokens/__init__.py", "")
    project.write(
        "tokens/base.py",
        """
        from django.db.backends.postgresql import base

        token = ["first"]

        class DatabaseWrapper(base.DatabaseWrapper):
            def get_connection_params(self):
                return super().get_connection_params() | {"password": token[0]}
        """,
    )
    project.write("settings.py", 'DATABASES["default"]["ENGINE"] = "tokens"')
    project.script(f"""
        import psycopg, pytest
        from pgq_sql.client._internal import blocking_client, database_of, for_handlers
        from pgq_sql.django import async_client, client
        from tokens.base import token

        sent, connect = [], psycopg.Connection.connect

        def recording(dsn, **options):
            sent.append(psycopg.conninfo.conninfo_to_dict(dsn, **options).get("password"))
            return connect({project.dsn!r}, autocommit=True)

        copies = client, for_handlers(client, 1), blocking_client(async_client)
        psycopg.Connection.connect, token[0] = recording, "second"
        for copy in copies:
            with copy, database_of(copy).borrow():
                pass
        database_of(client).connect().close()
        database_of(client).connect("password=listener").close()
        assert sent == [*["second"] * 4, "listener"], sent

        token.clear()  # a worker treats this error as an outage
        pytest.raises(psycopg.OperationalError, database_of(client).connect)
    """)


def test_a_tree_joins_atomic(project):
    project.python("-c", """if True:
        import os

        import django
        from asgiref.sync import async_to_sync
        from django.db import transaction
        from pgq_sql.django import client

        os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
        django.setup()
        from shop.tasks import add

        parent = add.using(children=[add.prepare(1)])
        for rolled_back, count in (True, 0), (False, 4):
            with transaction.atomic():
                job = parent.enqueue(2)
                async_to_sync(parent.async_enqueue)(3)
                transaction.set_rollback(rolled_back)
            assert len(client.list_jobs()) == count

        (child,) = client.claim("default", "me")
        client.ack(child.job_id, child.token, result=2)
        with transaction.atomic():
            assert [add.result_of(one) for one in client.child_results(job.job_id)] == [2]
    """)  # fmt: skip
