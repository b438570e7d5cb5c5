"""An application loads the values that it pickled while it ran package 0.1."""

import base64
import pickle

STORED = """
gASVnAEAAAAAAABdlCiMEnBncV9zcWwuX3NjaGVkdWxlc5SMCFNjaGVkdWxllJOUKYGUXZQojAduaWdodGx5lIwBcZSMCTAg
MyAqICogKpROfZROTk5OTk5OTk5OTk5OTk5OfZSMCHByaW9yaXR5lEsBc2VijBJwZ3Ffc3FsLl9jb25zdW1lcnOUjAhDb25z
dW1lcpSTlCmBlF2UKEsBSwJOKYwIYnVpbHRpbnOUjAVwcmludJSTlGViaAyMDUJhdGNoQ29uc3VtZXKUk5QpgZRdlChLAU5O
KWgTSwWJZWKMDnBncV9zcWwubW9kZWxzlIwIRW5xdWV1ZWSUk5QpgZRdlChLB4wIaW5zZXJ0ZWSUZWJlXZQojBRwZ3Ffc3Fs
Ll9zZXR0bGVtZW50c5SMCkRlYWRMZXR0ZXKUk5SMA2JhZJSFlFKUjA5wZ3Ffc3FsLmVycm9yc5SMDVF1ZXVlTm90Rm91bmSU
k5SMCG5vIHF1ZXVllIWUUpR9lCiMCHNxbHN0YXRllIwFSlEwMDGUjAZkZXRhaWyUTowEaGludJROdWJlhpQu
"""

# The load is the first use of the package.
values, errors = pickle.loads(base64.b64decode(STORED))

from pgq_sql import BatchConsumer, Consumer, DeadLetter, Enqueued, QueueNotFound, Schedule  # noqa: E402

assert values == [
    Schedule("nightly", "q", cron="0 3 * * *", options={"priority": 1}),
    Consumer(print, limit=2),
    BatchConsumer(print, size=5),
    Enqueued(7, "inserted"),
]
assert pickle.loads(pickle.dumps(values)) == values
assert repr(errors) == repr([DeadLetter("bad"), QueueNotFound("no queue")])
assert isinstance(errors[0], DeadLetter)
