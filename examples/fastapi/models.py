"""The application's engine and tables."""

import os

from sqlalchemy import BigInteger, make_url
from sqlalchemy.ext.asyncio import AsyncEngine, async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

CONCURRENCY = 10  # jobs that a worker runs at a time


def make_engine(dsn: str | None) -> AsyncEngine:
    """Return an engine with a connection for each running job, and ten for requests."""
    url = make_url(dsn or "postgresql://").set(drivername="postgresql+psycopg")
    return create_async_engine(url, pool_size=CONCURRENCY + 10, pool_pre_ping=True)


engine = make_engine(os.getenv("PGQ_DSN"))
Session = async_sessionmaker(engine, expire_on_commit=False)


class Base(DeclarativeBase):
    """The base class of the tables."""


class Order(Base):
    """An order, whose receipt is pending, sent or failed."""

    __tablename__ = "orders"

    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    receipt: Mapped[str] = mapped_column(default="pending")
    job_id: Mapped[int | None] = mapped_column(BigInteger)
