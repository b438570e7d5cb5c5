"""What `pgq_sql.testing` uses to run jobs in the test's own thread, without the main loop.

A drain takes a job from `InlineClaims.claim`, passes it to `execute` in a copy of a `StartContext`,
and gives the settlement to `InlineClaims.settle`.
"""

# ruff: noqa: F401

from .._job._consumers import first_matches, is_pattern
from .._job._execute import async_execute, execute
from .._job._held_job import BegunWait, HeldJob
from .._job._outcomes import consists_of
from .._job._settlements import Settlement
from .._runners._context import StartContext, current_call
from .._runners._loops import containing_exits
from ._claims import InlineClaims
