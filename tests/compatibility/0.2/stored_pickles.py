"""An application loads the values that it pickled while it ran package 0.2."""

import base64
import pickle
from datetime import timedelta

STORED = """
gASV6wEAAAAAAABdlCiMGXBncV9zcWwud29ya2VyLl9zY2hlZHVsZXOUjAhTY2hlZHVsZZSTlCmBlF2UKIwHbmlnaHRseZSM
AXGUjAkwIDMgKiAqICqUTn2UTk5OTk5OTk5OTk5OTk5OTowIZGF0ZXRpbWWUjAl0aW1lZGVsdGGUk5RLAUsASwCHlFKUTn2U
jAhwcmlvcml0eZRLAXNlYowZcGdxX3NxbC53b3JrZXIuX2NvbnN1bWVyc5SMCENvbnN1bWVylJOUKYGUXZQoSwFLAk4pjAhi
dWlsdGluc5SMBXByaW50lJOUZWJoEYwNQmF0Y2hDb25zdW1lcpSTlCmBlF2UKEsBTk4paBhLBYllYowOcGdxX3NxbC5tb2Rl
bHOUjAhFbnF1ZXVlZJSTlCmBlF2UKEsHjAhpbnNlcnRlZJRlYmVdlCiMG3BncV9zcWwud29ya2VyLl9zZXR0bGVtZW50c5SM
CkRlYWRMZXR0ZXKUk5SMA2JhZJSFlFKUjA5wZ3Ffc3FsLmVycm9yc5SMDVF1ZXVlTm90Rm91bmSUk5SMCG5vIHF1ZXVllIWU
UpR9lCiMCHNxbHN0YXRllIwFSlEwMDGUjAZkZXRhaWyUTowEaGludJROdWJoJIwMQWJhbmRvbkxlYXNllJOUKVKUZYaULg==
"""

# The load is the first use of the package.
values, errors = pickle.loads(base64.b64decode(STORED))

from pgq_sql import (  # noqa: E402
    AbandonLease,
    BatchConsumer,
    Consumer,
    DeadLetter,
    Enqueued,
    QueueNotFound,
    Schedule,
)

assert values == [
    Schedule(
        "nightly", "q", cron="0 3 * * *", keep_done=timedelta(days=1), options={"priority": 1}
    ),
    Consumer(print, limit=2),
    BatchConsumer(print, size=5),
    Enqueued(7, "inserted"),
]
assert pickle.loads(pickle.dumps(values)) == values
assert repr(errors) == repr([DeadLetter("bad"), QueueNotFound("no queue"), AbandonLease()])
assert isinstance(errors[0], DeadLetter)
