"""Points the application at each test's database."""

from pathlib import Path

import pytest
from alembic import command
from alembic.config import Config
from app import app
from httpx2 import ASGITransport, AsyncClient
from jobs import tasks
from models import Session, make_engine


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture(scope="session")
def pgq_migrate():
    def migrate(dsn):
        config = Config(attributes={"dsn": dsn})  # without alembic.ini, which would reset logging
        config.set_main_option("script_location", str(Path(__file__).parent / "migrations"))
        command.upgrade(config, "head")

    return migrate


@pytest.fixture(autouse=True)
async def database(anyio_backend, pgq_database, pgq_async_client):
    engine = make_engine(pgq_database)
    Session.configure(bind=engine)
    with tasks.bind(pgq_async_client):
        yield
    await engine.dispose()


@pytest.fixture
async def http():
    async with AsyncClient(transport=ASGITransport(app), base_url="http://test") as http:
        yield http
