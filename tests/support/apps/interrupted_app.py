"""Handlers that wait for a locked row until the worker interrupts their child process."""

import asyncio
import atexit
import ctypes
import logging
import os
import time
from contextlib import contextmanager, suppress

import psycopg

CHARGE = "update account set charges = charges + 1"


def connect():
    return psycopg.connect(os.environ["PGQ_DSN"], autocommit=True)


def note(event):
    with connect() as conn:
        conn.execute("insert into events (pid, event) values (%s, %s)", [os.getpid(), event])


@contextmanager
def noting():
    note("start")
    try:
        yield
    finally:
        note("finally")


def with_psycopg(_work=None):
    with noting(), connect() as conn:
        conn.execute(CHARGE)


def with_sqlalchemy(_job):
    from sqlalchemy import create_engine, text

    engine = create_engine("postgresql+psycopg://", creator=connect, isolation_level="AUTOCOMMIT")
    with noting(), engine.connect() as conn:
        conn.execute(text(CHARGE))


def with_django(_job):
    from django.db import models

    from support.client.drivers import django_on

    with django_on(os.environ["PGQ_DSN"]):

        class Account(models.Model):
            charges = models.IntegerField()

            class Meta:
                app_label, db_table = "shop", "account"

        with noting():
            Account.objects.update(charges=models.F("charges") + 1)


def in_transaction(job):
    with noting(), job.transaction() as conn:
        conn.execute(CHARGE)


def swallowing(_job):
    with noting(), connect() as conn:
        for _ in range(2):
            with suppress(BaseException):
                conn.execute(CHARGE)


async def coroutine(_job=None):
    with noting():
        async with await psycopg.AsyncConnection.connect(
            os.environ["PGQ_DSN"], autocommit=True
        ) as conn:
            await conn.execute(CHARGE)


async def blocking_coroutine(_job):
    with_psycopg()


async def cancelled(_job):
    note("start")
    try:
        await asyncio.sleep(600)
    except asyncio.CancelledError:
        note("cancelled")
        raise


def never_ending(_job):
    note("start")
    while True:
        with suppress(BaseException):
            time.sleep(600)


def in_c_code(_job):
    note("start")
    while True:
        ctypes.PyDLL(None).sleep(600)


def slow_to_exit(job):
    note("start")
    if job.attempt == 1:
        atexit.register(lambda: (time.sleep(0.7), note("exit")))
        time.sleep(600)


def after_ack(job):
    with job.transaction():
        pass
    with_psycopg()


def chatty(job):
    """Spend nearly all the time in the channels, with messages that need several writes."""
    try:
        while True:
            logging.getLogger("app").warning("x" * 500_000)
            with suppress(Exception):
                job.set_progress("x" * 500)
    finally:
        logging.getLogger("app").warning("last words")
