"""The worker's internal intervals and timeouts."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Timings:
    """All values are in seconds."""

    call_timeout: float = 15.0
    """The wait for a response from the database, which normally takes milliseconds."""
    lock_timeout: float = 0.1
    """The wait for a lock in a call that concerns several jobs."""
    first_backoff: float = 0.1
    """The pause after a connection error. It doubles with each failure, up to `max_backoff`."""
    max_backoff: float = 5.0
    first_poll_pause: float = 0.01
    """The pause after an empty poll. It doubles with each one, up to `poll_interval`."""
    first_listening_pause: float = 0.5
    """Replaces that pause if a notification will announce the next job. It is also the longest
    pause while a job waits for the end of another transaction, which sends no notification."""
    max_short_poll_pause: float = 5.0
    """Instead of doubling beyond this, the pause becomes `poll_interval`, so a server can sleep."""
    max_deferral: float = 1.0
    """The longest delay of the claim after a notification that will probably bring no job."""
    short_deferral: float = 0.05
    """The time between the claims that follow notifications of delayed or dependent jobs."""
    max_prefetch_wait: float = 0.5
    """The time after which the worker returns a job that has not started."""
    mixed_queue_pause: float = 1.0
    """After a job was returned for lack of a transaction, the time for which its queue is claimed
    only for free transactions. Other workers can take the job meanwhile."""
    settle_interval: float = 0.05
    """The time for which the settlements of child processes collect while prefetched jobs wait.
    A call costs the server far more than one further job in it."""
    cancel_grace: float = 1.0
    """The time for which a handler keeps its slot after its timeout, so that it can clean up."""
    child_grace: float = 3.0
    """The time from the interruption of a child's handler to the kill of the child. Together with
    the default drain, it must stay below the 30 s that Kubernetes allows."""
    ended_check: float = 0.5
    """The delay of the renewal after a job's end is notified. A handler that has cancelled its own
    job or tree can finish in it."""
    lost_grace: float = 10.0
    """The time for which a handler can continue after losing its job, before that is reported."""
    thread_grace: float = 0.2
    """The wait of a stopping worker for threads to notice `job.lost`. Most do not check it, and
    the wait delays the exit that releases their jobs."""
    cancel_timeout: float = 3.0
    """The wait of a stopping worker for cancelled coroutines. With the default drain, it must end
    within the 30 s for which Kubernetes waits."""
    min_stall: float = 0.5
    """The shortest stall that is logged. A busy machine causes shorter ones."""
    loop_check: float = 1.0
    """The time between the checks for a blocked event loop."""
    ping_interval: float = 30.0
    """The idle time after which the listener checks its connection."""
    probe_timeout: float = 5.0
    """The wait for the listener's probe notification."""
    listen_retry: float = 60.0
    """The pause after LISTEN was rejected or the probe failed."""
    first_report: float = 1.0
    """The delay of the first report, which would otherwise compete with the first claim."""
    final_report_timeout: float = 0.5
    """The wait of a stopping worker for its final report, and for the announcement of its stop."""
    first_sweep: float = 5.0
    """The delay before a worker first asks whether a sweep is due."""
    long_call_timeout: float = 300.0
    """The wait for the response to a sweep, or to the settlement of a locked job."""
    final_sweep_timeout: float = 15.0
    """The wait of `run(until_idle=True)` for a sweep that is due."""
    restart_pause: float = 1.0
    """The minimum time between the starts of child processes that die while idle."""
    slow_start: float = 30.0
    """The start-up time of a child process after which the worker warns, and the time without any
    child after which it is not ready."""


TIMINGS = Timings()
