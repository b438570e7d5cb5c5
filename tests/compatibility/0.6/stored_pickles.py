"""An application loads the values that it pickled while it ran package 0.6."""

import base64
import pickle
from datetime import timedelta

STORED = """
gASVcwMAAAAAAABdlCiMGXBncV9zcWwuY2VsZXJ5LmV4Y2VwdGlvbnOUjAVSZXRyeZSTlIwFbGF0ZXKUhZRSlH2UKIwDZXhj
lE6MBHdoZW6UTnViaAGMBklnbm9yZZSTlClSlGgBjBdNYXhSZXRyaWVzRXhjZWVkZWRFcnJvcpSTlIwHZ2F2ZSB1cJSFlFKU
aAGMC0VuY29kZUVycm9ylJOUjAhub3QgSlNPTpSFlFKUfZQojAhzcWxzdGF0ZZSMBTIyMDIzlIwGZGV0YWlslE6MBGhpbnSU
TnViaAGMEFRhc2tSZXZva2VkRXJyb3KUk5SMB3Jldm9rZWSUhZRSlH2UKGgYjACUaBpOaBtOjAZqb2JfaWSUTowGcmVhc29u
lE6MBWVycm9ylE6MCWxldHRlcl9pZJROdWJoAYwMVGltZW91dEVycm9ylJOUjARsYXRllIWUUpR9lChoGGgiaBpOaBtOdWJl
XZQojA5wZ3Ffc3FsLm1vZGVsc5SMC0NyYXNoaW5nSm9ilJOUKYGUXZQojAFxlIwGcmVzaXpllEsBSwNlYowXcGdxX3NxbC53
b3JrZXIuX29wdGlvbnOUjAhTY2hlZHVsZZSTlCmBlF2UKIwHbmlnaHRseZRoM4wGQGRhaWx5lE59lE5OTk5OTk5OTk5OTk5O
Tk5OTk5OjAhkYXRldGltZZSMCXRpbWVkZWx0YZSTlEsBSwBLAIeUUpRlYowecGdxX3NxbC53b3JrZXIuX2pvYi5fY29uc3Vt
ZXJzlIwIQ29uc3VtZXKUk5QpgZRdlChLAUsCTimMCGJ1aWx0aW5zlIwFcHJpbnSUk5RlYowWcGdxX3NxbC53b3JrZXIuX3N0
YXR1c5SMBlJlcG9ydJSTlCmBlF2UKEsASwFLAEsASwBLAEsAZWJlKIwTcGdxX3NxbC5jZWxlcnkuX2FwcJSMA0FwcJSTlIwU
cGdxX3NxbC5jZWxlcnkuX3Rhc2uUjARUYXNrlJOUjBVwZ3Ffc3FsLmNlbGVyeS5yZXN1bHSUjAtBc3luY1Jlc3VsdJSTlGgu
jA1TY2hlZHVsZVN0YXRllJOUjBlwZ3Ffc3FsLndvcmtlci5fam9iLl9qb2JzlIwKUnVubmluZ0pvYpSTlIwWcGdxX3NxbC53
b3JrZXIuX3dvcmtlcpSMBldvcmtlcpSTlHSUh5Qu
"""

# The load is the first use of the package.
errors, values, classes = pickle.loads(base64.b64decode(STORED))

import pgq_sql  # noqa: E402
from pgq_sql import celery  # noqa: E402

assert [type(one) for one in errors] == [
    celery.Retry,
    celery.Ignore,
    celery.MaxRetriesExceededError,
    celery.EncodeError,
    celery.TaskRevokedError,
    celery.TimeoutError,
]
assert values == [
    pgq_sql.CrashingJob(queue="q", task="resize", job_id=1, crashes=3),
    pgq_sql.Schedule("nightly", "q", cron="@daily", retry_for=timedelta(days=1)),
    pgq_sql.Consumer(print, limit=2),
    pgq_sql.Report(acked=1),
]
assert classes[:3] == (celery.App, celery.Task, celery.AsyncResult)
assert classes[3:] == (pgq_sql.ScheduleState, pgq_sql.RunningJob, pgq_sql.Worker)
