"""The work of an ordinary task, which logs five lines and writes a row, and the check of it."""

import logging
import re
from collections import Counter
from functools import cache
from threading import get_ident

import psycopg

SCHEMA = "create table orders (number int not null, address text not null);"
STEPS = range(5)
logger = logging.getLogger("shop")
logger.setLevel(logging.INFO)


def process(url: str, number: int, address: str) -> None:
    """Log a line for each step, and commit a row on the thread's own connection."""
    for step in STEPS:
        logger.info("order %d reached step %d", number, step)
    _connection(url, get_ident()).execute("insert into orders values (%s, %s)", [number, address])


def all_written(url: str, numbers: list[int]) -> bool:
    """Return true if the table has exactly the rows of these jobs."""
    with psycopg.connect(url) as conn:
        return Counter(n for (n,) in conn.execute("select number from orders")) == Counter(numbers)


def all_logged(log: str, numbers: list[int]) -> bool:
    """Return true if a worker's log has exactly the lines of these jobs."""
    expected = Counter((str(number), str(step)) for number in numbers for step in STEPS)
    return Counter(re.findall(r"order (\d+) reached step (\d)", log)) == expected


@cache
def _connection(url: str, _thread: int) -> psycopg.Connection:
    return psycopg.connect(url, autocommit=True)
