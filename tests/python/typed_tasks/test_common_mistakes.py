"""The error for a common mistake names the faulty argument, or says what to write instead."""

import ast
import asyncio
import inspect
from contextlib import suppress
from typing import Annotated

import psycopg
import pytest
from fastapi import Depends, UploadFile
from psycopg import ProgrammingError
from psycopg.conninfo import conninfo_to_dict
from pydantic import BaseModel
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, sessionmaker

from pgq_sql import (
    AsyncClient,
    Client,
    InvalidArgument,
    InvalidJson,
    InvalidState,
    JobNotFound,
    NotAllowed,
    ResultNotKept,
)
from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.testing import drain


class Base(DeclarativeBase): ...


class User(Base):
    __tablename__ = "users"
    id: Mapped[int] = mapped_column(primary_key=True)


class Email(BaseModel):
    name: str  # also the name of an option


def get_db():
    yield Session()


async def get_async_db():
    yield AsyncSession()


def f(user_id: int) -> None: ...
def untyped(value) -> None: ...
def takes_model(email: Email) -> None: ...
def takes_dict(email: dict[str, str]) -> None: ...
def takes_row(user: User) -> None: ...
def takes_session(db: Annotated[Session, Depends(get_db)]) -> None: ...
def takes_upload(file: UploadFile) -> None: ...


TASKS = f, untyped, takes_model, takes_dict, takes_row, takes_session, takes_upload

MISTAKES = [
    # Sessions
    ("f.enqueue(1, conn=session)", InvalidArgument, "keyword argument 'conn'"),
    ("f.enqueue(session, 1)", InvalidArgument, "too many positional arguments"),
    ("define(conn=session)", TypeError, "unknown task option conn"),
    ("f.using(conn=sessionmaker()).enqueue(1)", TypeError, "conn must be"),
    ("await f.using(conn=async_sessionmaker()).async_enqueue(1)", TypeError, "conn must be"),
    ("f.using(conn=engine).enqueue(1)", TypeError, "conn must be"),
    ("f.using(conn=session.begin()).enqueue(1)", TypeError, "conn must be"),
    ("f.using(conn=get_db).enqueue(1)", TypeError, "conn must be"),
    ("f.using(conn=Depends(get_db)).enqueue(1)", TypeError, "conn must be"),
    ("await f.using(conn=get_async_db()).async_enqueue(1)", TypeError, "conn must be"),
    ("Tasks(client, conn=session)", TypeError, "using(conn=session)"),
    ("Tasks(engine)", TypeError, "Client(connection_string)"),
    ("Client(engine)", TypeError, "a connection string"),
    ("Client('postgresql+asyncpg:///app?ssl=require')", ProgrammingError, "sslmode=require"),
    ("takes_session.enqueue()", TypeError, "argument db"),
    ("untyped.enqueue(session)", InvalidArgument, "argument value"),
    # Sync and async calls
    ("f.using(conn=AsyncSession()).enqueue(1)", TypeError, "async_enqueue"),
    ("await f.using(conn=session).async_enqueue(1)", TypeError, "without async_ and await"),
    ("await f.using(conn=coroutine).async_enqueue(1)", TypeError, "conn must be"),
    ("f.enqueue(coroutine)", InvalidArgument, "argument user_id"),
    ("current_job()", InvalidState, "drain()"),
    # Models
    ("takes_model.enqueue(Email)", InvalidArgument, "argument email"),
    ("takes_model.enqueue(**email.model_dump())", InvalidArgument, "argument: 'email'"),
    ("takes_model.enqueue(email.model_dump_json())", InvalidArgument, "argument email"),
    ("takes_dict.enqueue(email)", InvalidArgument, "argument email"),
    ("untyped.enqueue(email)", InvalidArgument, "annotate parameter value"),
    ("client.enqueue('q', email)", InvalidJson, "Email is not JSON"),
    ("untyped.enqueue(User(id=1))", InvalidArgument, "argument value"),
    ("takes_row.enqueue(User(id=1))", TypeError, "argument user"),
    ("f.enqueue(User().id)", InvalidArgument, "argument user_id"),
    ("takes_upload.enqueue(UploadFile(None))", InvalidArgument, "argument file"),
    # Options
    ("define(max_retries=1)", TypeError, "unknown task option max_retries"),
    ("f.using(timeout=1)", TypeError, "unknown task option timeout"),
    ("define(timeout=60)", TypeError, "timedelta"),
    ("f.enqueue(1, countdown=60)", InvalidArgument, "unexpected keyword argument 'countdown'"),
]

IN_A_COROUTINE_TASK = [
    ("current_job().ack(conn=AsyncSession())", TypeError, "async_current_job()"),
    ("current_job().step('a', lambda: coroutine)", TypeError, "async_current_job()"),
    ("await async_current_job().ack(conn=session)", TypeError, "or current_job()"),
]


async def error_of(source, client):
    """Evaluate an expression, and return the class and the printed text of its exception."""
    tasks, coroutine = Tasks(client), asyncio.sleep(0)
    helpers = Client, sessionmaker, async_sessionmaker, current_job, async_current_job
    names = {
        **globals(),
        **{one.__name__: one for one in helpers},
        **{one.__name__: tasks.task(queue="q")(one) for one in TASKS},
        "client": client,
        "coroutine": coroutine,
        "define": lambda **options: Tasks(client).task(**options)(f),
        "email": Email(name="confidential"),
        "engine": create_engine("postgresql+psycopg://"),  # never connects
        "session": Session(),
    }
    try:
        value = eval(compile(source, "<mistake>", "eval", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), names)
        if source.startswith("await "):
            await value
    except Exception as error:
        return type(error), " ".join([str(error), *getattr(error, "__notes__", ())])
    finally:
        coroutine.close()
    return None, ""


def error_in_task(source, client):
    tasks, errors = Tasks(client), []

    @tasks.task(queue="q")
    async def mistaken() -> None:
        errors.append(await error_of(source, client))

    mistaken.enqueue()
    drain(client, tasks)
    return errors[0]


@pytest.mark.parametrize(("source", "kind", "remedy"), MISTAKES)
def test_the_error_names_the_fault_or_remedy(client, source, kind, remedy):
    raised, text = asyncio.run(error_of(source, client))
    assert raised is kind
    assert remedy in text
    assert "confidential" not in text


@pytest.mark.parametrize(("source", "kind", "remedy"), IN_A_COROUTINE_TASK)
def test_the_error_in_a_task_names_the_remedy(client, source, kind, remedy):
    raised, text = error_in_task(source, client)
    assert raised is kind
    assert remedy in text


@pytest.mark.parametrize(
    "source", ["f.enqueue(usr_id=1)", "f.enqueue('1')", "Client('postgresql:///?ssl=true&x=1')"]
)
def test_other_mistakes_get_no_unrelated_hint(client, source):
    raised, text = asyncio.run(error_of(source, client))
    assert raised
    assert "hint:" not in text


def test_a_job_is_not_awaitable(client):
    """Frameworks await a function's result if it is awaitable, so a hint must not make it so."""
    assert not inspect.isawaitable(Tasks(client).task(queue="q")(f).enqueue(1))


def noop() -> None: ...


def task_of(client):
    return Tasks(client).task(queue="q")(noop)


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
