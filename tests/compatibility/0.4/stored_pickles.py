"""An application loads the values that it pickled while it ran package 0.4."""

import base64
import pickle

STORED = """
gASVUwIAAAAAAABdlCiMB3BncV9zcWyUjApKb2JXYWl0aW5nlJOUKVKUaAGMCkRlYWRMZXR0ZXKUk5SMA2JhZJSFlFKUaAGM
DEFiYW5kb25MZWFzZZSTlClSlIwdcGdxX3NxbC53b3JrZXIuX2pvYi5faGVsZF9qb2KUjARMb3N0lJOUKYGUTn2UKIwGX2V2
ZW50lE6MBF9zZXSUiXWGlGJlXZQojBdwZ3Ffc3FsLndvcmtlci5fb3B0aW9uc5SMCFNjaGVkdWxllJOUKYGUXZQojAduaWdo
dGx5lIwBcZSMBkBkYWlseZROfZROTk5OTk5OTk5OTk5OTk5OTk5OTmVijCNwZ3Ffc3FsLndvcmtlci5faGFuZGxlcnMuX2Nv
bnN1bWVyc5SMCENvbnN1bWVylJOUKYGUXZQoSwFLAk4pjAhidWlsdGluc5SMBXByaW50lJOUZWJoH4wNQmF0Y2hDb25zdW1l
cpSTlCmBlF2UKEsBTk4paCZLBYllYowWcGdxX3NxbC53b3JrZXIuX3N0YXR1c5SMBlJlcG9ydJSTlCmBlF2UKEsASwFLAEsA
SwBLAEsAZWJoK4wGSGVhbHRolJOUKYGUXZQoiIgpSwBlYmUoaAGMBVJldHJ5lJOUaAGMBlNub296ZZSTlGgBjApQYXVzZUdy
b3VwlJOUjBlwZ3Ffc3FsLndvcmtlci5fam9iLl9qb2JzlIwKUnVubmluZ0pvYpSTlGg6jAVCYXRjaJSTlIwWcGdxX3NxbC53
b3JrZXIuX3dvcmtlcpSMBldvcmtlcpSTlHSUh5Qu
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
assert classes[:3] == (pgq_sql.Retry, pgq_sql.Snooze, pgq_sql.PauseGroup)
assert classes[3:] == (pgq_sql.RunningJob, pgq_sql.Batch, pgq_sql.Worker)
