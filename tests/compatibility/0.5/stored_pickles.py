"""An application loads the values that it pickled while it ran package 0.5."""

import base64
import pickle
from datetime import timedelta

STORED = """
gASVswMAAAAAAABdlCiMB3BncV9zcWyUjApKb2JXYWl0aW5nlJOUKVKUaAGMCkRlYWRMZXR0ZXKUk5SMA2JhZJSFlFKUaAGM
DEFiYW5kb25MZWFzZZSTlClSlIwdcGdxX3NxbC53b3JrZXIuX2pvYi5faGVsZF9qb2KUjARMb3N0lJOUKYGUTn2UKIwGX2V2
ZW50lE6MBF9zZXSUiXWGlGJoAYwKU3RlcEZhaWxlZJSTlIwIZGVjbGluZWSUhZRSlH2UKIwHbWVzc2FnZZRoF4wEZGF0YZR9
lIwEY29kZZRLM3N1YowOcGdxX3NxbC5lcnJvcnOUjApOb3RBbGxvd2VklJOUjAZkZW5pZWSUhZRSlH2UKIwIc3Fsc3RhdGWU
jAU0MjUwMZSMBmRldGFpbJROjARoaW50lIwEQXNrLpSMCV9fbm90ZXNfX5RdlIwKaGludDogQXNrLpRhdWJlXZQojBdwZ3Ff
c3FsLndvcmtlci5fb3B0aW9uc5SMCFNjaGVkdWxllJOUKYGUXZQojAduaWdodGx5lIwBcZSMBkBkYWlseZROfZROTk5OTk5O
Tk5OTk5OTk5OTk5OTowIZGF0ZXRpbWWUjAl0aW1lZGVsdGGUk5RLAUsASwCHlFKUZWKMHnBncV9zcWwud29ya2VyLl9qb2Iu
X2NvbnN1bWVyc5SMCENvbnN1bWVylJOUKYGUXZQoSwFLAk4pjAhidWlsdGluc5SMBXByaW50lJOUZWJoPYwNQmF0Y2hDb25z
dW1lcpSTlCmBlF2UKEsBTk4paERLBYllYowWcGdxX3NxbC53b3JrZXIuX3N0YXR1c5SMBlJlcG9ydJSTlCmBlF2UKEsASwFL
AEsASwBLAEsAZWJoSYwGSGVhbHRolJOUKYGUXZQoiIgpSwBlYowOcGdxX3NxbC5tb2RlbHOUjApDaGlsZENvdW50lJOUKYGU
XZQoSwFLA0sCSwBLAWVijBZwZ3Ffc3FsLnRhc2tzLl9mYWlsdXJllIwHRmFpbHVyZZSTlCmBlF2UKEsBaDWMBHNoaXCUfZSM
BW9yZGVylEsHc4wGZmFpbGVklIwCbm+UZWJlKGgBjAVSZXRyeZSTlGgBjAZTbm9vemWUk5RoAYwKUGF1c2VHcm91cJSTlIwZ
cGdxX3NxbC53b3JrZXIuX2pvYi5fam9ic5SMClJ1bm5pbmdKb2KUk5RoZ4wFQmF0Y2iUk5SMFnBncV9zcWwud29ya2VyLl93
b3JrZXKUjAZXb3JrZXKUk5R0lIeULg==
"""

# The load is the first use of the package.
outcomes, values, classes = pickle.loads(base64.b64decode(STORED))

import pgq_sql  # noqa: E402
from pgq_sql.tasks import Failure  # noqa: E402

assert [type(one) for one in outcomes] == [
    pgq_sql.JobWaiting,
    pgq_sql.DeadLetter,
    pgq_sql.AbandonLease,
    pgq_sql.Lost,
    pgq_sql.StepFailed,
    pgq_sql.NotAllowed,
]
assert (outcomes[4].message, outcomes[4].data) == ("declined", {"code": 51})
assert outcomes[5].hint == "Ask."
assert values == [
    pgq_sql.Schedule("nightly", "q", cron="@daily", retry_for=timedelta(days=1)),
    pgq_sql.Consumer(print, limit=2),
    pgq_sql.BatchConsumer(print, size=5),
    pgq_sql.Report(acked=1),
    pgq_sql.Health(live=True, ready=True),
    pgq_sql.ChildCount(1, 3, 2, 0, 1),
    Failure(job_id=1, queue="q", task="ship", arguments={"order": 7}, reason="failed", error="no"),
]
assert classes[:3] == (pgq_sql.Retry, pgq_sql.Snooze, pgq_sql.PauseGroup)
assert classes[3:] == (pgq_sql.RunningJob, pgq_sql.Batch, pgq_sql.Worker)
