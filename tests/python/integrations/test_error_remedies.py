"""An error names the option, the capability or the method that corrects it."""

import asyncio
from contextlib import suppress

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import AsyncClient, Client, InvalidState, JobNotFound, NotAllowed, ResultNotKept
from pgq_sql.tasks import Tasks


def noop() -> None: ...


def task_of(client):
    return Tasks(client).task(queue="q")(noop)


def test_options_name_their_replacement(client):
    for option, replacement in {
        "bind": "current_job",
        "max_retries": "max_attempts",
        "throws": "dead_letter_on",
        "time_limit": "timeout",
        "countdown": "delay",
        "max_age": "expires_in",
    }.items():
        with pytest.raises(TypeError, match=f"unknown task option {option}; .*{replacement}"):
            Tasks(client).task(**{option: 1})(noop)
    with pytest.raises(TypeError, match="max_run_time"):
        task_of(client).using(timeout=1)


@pytest.mark.parametrize(
    ("capability", "call"),
    [
        ("producer", lambda app: task_of(app).enqueue()),
        ("producer", lambda app: asyncio.run(task_of(app).async_enqueue())),
        ("observer", lambda app: task_of(app).job(1).result(0)),
        ("observer", lambda app: app.list_schedules()),
        ("worker", lambda app: app.claim("q", "test", 1)),
        ("control", lambda app: app.change_jobs("cancel", {"ids": [1]})),
        ("admin", lambda app: app.change_jobs("cancel", {"queue": "q"})),
        ("control", lambda app: app.redrive([1])),
        ("admin", lambda app: app.redrive(queue="q")),
    ],
)
def test_the_named_capability_allows_the_call(client, role, capability, call):
    dsn = role()
    with Client(dsn) as app:
        with pytest.raises(NotAllowed) as raised:
            call(app)
        assert f"requires the {capability} capability" in raised.value.hint
        client.grant_access(conninfo_to_dict(dsn)["user"], capability)
        with suppress(JobNotFound, ResultNotKept):
            call(app)


def test_a_synchronous_call_names_its_async_form(client, database):
    class Subclass(AsyncClient): ...

    async def view():
        async with await psycopg.AsyncConnection.connect(database) as conn:
            with pytest.raises(TypeError, match="async_enqueue"):
                task_of(client).using(conn=conn).enqueue()
        async with Subclass(database) as only_async:
            with pytest.raises(InvalidState, match="async_enqueue"):
                task_of(only_async).enqueue()

    asyncio.run(view())
