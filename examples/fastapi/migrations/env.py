"""Runs the revisions on PGQ_DSN, or on the database that a test supplies."""

import os
from logging.config import fileConfig

from alembic import context
from models import Base
from sqlalchemy import NullPool, create_engine, make_url

import pgq_sql.alembic

config = context.config
if config.config_file_name:
    fileConfig(config.config_file_name, disable_existing_loggers=False)

url = make_url(config.attributes.get("dsn") or os.environ["PGQ_DSN"])
engine = create_engine(url.set(drivername="postgresql+psycopg"), poolclass=NullPool)
with engine.connect() as connection:
    pgq_sql.alembic.configure(
        context, connection, target_metadata=Base.metadata, transaction_per_migration=True
    )
    with context.begin_transaction():
        context.run_migrations()
