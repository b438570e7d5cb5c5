"""The app's clients follow the settings and join Django's transactions."""


def test_calls_join_atomic(project):
    project.script("""
        from asgiref.sync import async_to_sync
        from django.db import transaction
        from pgq_sql.django import client, async_client, tasks, _connections

        @tasks.task()
        def add(a: int) -> int: return a + 1

        client.create_queue("default")
        with transaction.atomic():
            a = add.enqueue(1)
            b = async_to_sync(add.async_enqueue)(2)
            c = add.using(autocommit=True).enqueue(3)
            assert client.get_job(b.job_id)
            assert not client.is_router()
            assert len(list(client.export_jobs())) > 4
            transaction.set_rollback(True)
        assert tasks.worker().run(until_idle=True).acked == 1
    """)
