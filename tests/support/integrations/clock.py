"""A clock that `pages.set_clock` sets without replacing a function.

Replacing `_now` discards the plans of all functions, which the next test must then make again.
"""

import psycopg

from support.schema.injection import inject, no_catalog_checks

# Every transaction sees the current value of a sequence. Both values are in microseconds.
INSTALL = """
    create schema test_clock;
    create sequence test_clock.stopped_at;
    create sequence test_clock.ahead minvalue -9223372036854775808;
    grant select on all sequences in schema test_clock to public;
    create or replace function pgq_sql._now() returns timestamptz language sql
    return coalesce(
      timestamptz 'epoch' + pg_sequence_last_value('test_clock.stopped_at') * interval '1 us',
      clock_timestamp() + coalesce(pg_sequence_last_value('test_clock.ahead'), 0) * interval '1 us'
    )"""


def install_settable_clock(dsn):
    """Install the clock, which shows the real time at first, and skip doctor's catalog checks."""
    with psycopg.connect(dsn) as conn:
        conn.execute(INSTALL)
        inject(conn, no_catalog_checks)
