"""A failed mail to ADMINS or a failed signal receiver affects neither a worker nor its jobs."""

import socket

import django
import pytest

from pgq_sql import Client

SETTINGS = """
    TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}
    ADMINS = ["a@example.com" if django.VERSION >= (6,) else ("A", "a@example.com")]
"""
MAIL_IN_ROOT = """
    LOGGING = {
        "version": 1,
        "disable_existing_loggers": False,
        "handlers": {"mail": {"class": "django.utils.log.AdminEmailHandler"}},
        "root": {"handlers": ["mail"], "level": "INFO"},
    }
"""
TASKS = """
    import django
    from pgq_sql.django import tasks

    if django.VERSION < (6,):
        from django_tasks import signals, task
    else:
        from django.tasks import signals, task

    @task
    def charge():
        raise ValueError("card declined")

    @tasks.task(max_attempts=1)
    def refund() -> None:
        raise ValueError("card declined")

    @task
    def add():
        return 3

    def show(task_result, **_):
        print(task_result.task.name, task_result.status)

    signals.task_finished.connect(show)
"""


def run_jobs(project, *options):
    """Run two tasks that fail and one that succeeds, check their outcomes and return the output."""
    project.write("settings.py", SETTINGS)
    project.script("""
        from shop.tasks import add, charge, refund, tasks

        tasks.create_queues()
        charge.enqueue(), refund.enqueue(), add.enqueue()
    """)
    done = project.manage("pgq", "worker", "--until-idle", *options)
    with Client(project.dsn) as client:
        for job_id in 1, 2:
            assert client.get_job(job_id).last_error.startswith("ValueError: card declined\n")
        assert client.wait(3, 0) == 3
    return done


@pytest.mark.skipif(django.VERSION < (6, 1), reason="MAILERS requires Django 6.1")
@pytest.mark.parametrize(
    ("logging", "option"),
    [("", "--concurrency=1"), (MAIL_IN_ROOT, "--concurrency=1"), (MAIL_IN_ROOT, "--processes=1")],
    ids=["default", "root", "root in a child"],
)
def test_the_mail_server_is_down(project, logging, option):
    project.write("shop/tasks.py", TASKS)
    project.write("settings.py", logging)
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        options = {"host": "127.0.0.1", "port": reserved.getsockname()[1]}
        mailer = {"BACKEND": "django.core.mail.backends.smtp.EmailBackend", "OPTIONS": options}
        project.write("settings.py", f"MAILERS = {{'default': {mailer!r}}}\n")
        done = run_jobs(project, option)
    assert done.stdout.startswith("charge FAILED\nadd SUCCESSFUL\n")
    assert done.stderr.count("--- Logging error ---") >= 2
    assert "ConnectionRefusedError" in done.stderr


def test_a_log_handler_that_raises_skips_no_receiver(project):
    project.write("shop/tasks.py", TASKS)
    project.write(
        "shop/tasks.py",
        """
        import logging

        logging.root.addHandler(logging.Handler(logging.ERROR))  # its `emit` raises
        """,
    )
    project.write("settings.py", 'EMAIL_BACKEND = "django.core.mail.backends.dummy.EmailBackend"\n')
    done = run_jobs(project, "--concurrency=1")
    assert done.stdout.startswith("charge FAILED\nadd SUCCESSFUL\n")
    assert "--- Logging error ---" in done.stderr


@pytest.mark.parametrize("receiver", ["functools.partial(fail)", "lambda **_: sys.exit(0)"])
def test_a_receiver_fails(project, receiver):
    project.write("shop/tasks.py", TASKS)
    project.write(
        "shop/tasks.py",
        f"""
        import functools, logging, sys

        def fail(**_):
            raise KeyError

        logging.getLogger("django.dispatch").addHandler(logging.StreamHandler())
        for signal in signals.task_started, signals.task_finished:
            signal.connect({receiver}, weak=False)
        """,
    )
    project.write("settings.py", 'EMAIL_BACKEND = "django.core.mail.backends.dummy.EmailBackend"\n')
    printed = run_jobs(project, "--concurrency=1").stderr
    assert "task_started" in printed
    assert "task_finished" in printed
