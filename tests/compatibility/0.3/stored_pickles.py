"""An application loads the values that it pickled while it ran package 0.3."""

import base64
import pickle

STORED = """
gASVHAIAAAAAAABdlCiMInBncV9zcWwud29ya2VyLl9oYW5kbGVycy5faGVsZF9qb2KUjApKb2JXYWl0aW5nlJOUKVKUjCVw
Z3Ffc3FsLndvcmtlci5faGFuZGxlcnMuX3NldHRsZW1lbnRzlIwKRGVhZExldHRlcpSTlIwDYmFklIWUUpRoBYwMQWJhbmRv
bkxlYXNllJOUKVKUaAGMBExvc3SUk5QpgZROfZQojAZfZXZlbnSUTowEX3NldJSJdYaUYmVdlCiMF3BncV9zcWwud29ya2Vy
Ll9vcHRpb25zlIwIU2NoZWR1bGWUk5QpgZRdlCiMB25pZ2h0bHmUjAFxlIwGQGRhaWx5lE59lE5OTk5OTk5OTk5OTk5OTk5O
Tk5OZWKMI3BncV9zcWwud29ya2VyLl9oYW5kbGVycy5fY29uc3VtZXJzlIwIQ29uc3VtZXKUk5QpgZRdlChLAUsCTimMCGJ1
aWx0aW5zlIwFcHJpbnSUk5RlYmgfjA1CYXRjaENvbnN1bWVylJOUKYGUXZQoSwFOTiloJksFiWVijBZwZ3Ffc3FsLndvcmtl
ci5fc3RhdHVzlIwGUmVwb3J0lJOUKYGUXZQoSwBLAUsASwBLAEsASwBlYmgrjAZIZWFsdGiUk5QpgZRdlCiIiClLAGViZV2U
KGgFjAVSZXRyeZSTlGgFjAZTbm9vemWUk5RoBYwKUGF1c2VHcm91cJSTlGWHlC4=
"""

# The load is the first use of the package.
outcomes, values, classes = pickle.loads(base64.b64decode(STORED))

import pgq_sql  # noqa: E402

assert [type(one) for one in outcomes] == [
    pgq_sql.JobWaiting,
    pgq_sql.DeadLetter,
    pgq_sql.AbandonLease,
    pgq_sql.Lost,
]
assert values == [
    pgq_sql.Schedule("nightly", "q", cron="@daily"),
    pgq_sql.Consumer(print, limit=2),
    pgq_sql.BatchConsumer(print, size=5),
    pgq_sql.Report(acked=1),
    pgq_sql.Health(live=True, ready=True),
]
assert classes == [pgq_sql.Retry, pgq_sql.Snooze, pgq_sql.PauseGroup]
