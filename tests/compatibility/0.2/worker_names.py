"""The worker's names are attributes of the package, however a program reaches them."""

import inspect
from unittest import mock

import pgq_sql

with mock.patch("pgq_sql.Worker") as fake:
    assert pgq_sql.Worker is fake
assert pgq_sql.Worker is pgq_sql.worker.Worker

names = {}
exec("from pgq_sql import *", names)
assert names["Schedule"] is dict(inspect.getmembers(pgq_sql))["Schedule"]
