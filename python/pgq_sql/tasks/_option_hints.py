"""Says what replaces an option of another queue, or an option in the wrong place."""

from .._sql_interface._options import EnqueueOptions

_ADVICE = {
    ("bind",): "remove it and the parameter self, and call current_job()",
    ("pass_context", "context"): "remove it and the context parameter, and call current_job()",
    ("max_retries", "retry_kwargs", "retry", "retries", "max_tries"): (
        "use max_attempts, which also counts the first attempt, or retry_for"
    ),
    ("lock",): "use group_key",
    ("queueing_lock",): 'use dedup_key with dedup_mode="replace"',
    ("connection", "session", "db"): "use conn in using()",
    ("cron", "every"): "pass it to tasks.schedule()",
    ("autoretry_for", "dont_autoretry_for", "throws", "retry_when"): (
        "every exception retries the job, except the types in dead_letter_on"
    ),
    ("default_retry_delay", "min_backoff"): "use retry_delay, which is a timedelta",
    ("retry_backoff_max", "max_backoff"): "use retry_max_delay, which is a timedelta",
    ("time_limit", "soft_time_limit", "job_timeout"): (
        "use timeout in @tasks.task(), or max_run_time in using(); both are timedeltas"
    ),
    ("countdown", "schedule_in", "_defer_by"): "use delay, which is a timedelta",
    ("eta", "schedule_at", "_defer_until"): "use run_at",
    ("expires", "max_age", "ttl", "_expires"): "use expires_in, which is a timedelta",
    ("task_id", "job_id", "_job_id"): "use external_id",
    ("queue_name", "routing_key", "_queue_name"): "use queue",
    ("actor_name",): "use name in @tasks.task()",
    ("ignore_result", "store_results", "result_ttl", "keep_result"): (
        "use keep_done, which is a timedelta"
    ),
    ("failure_ttl",): "use keep_dead, which is a timedelta",
    ("link_error", "on_retry_exhausted"): "use on_failure",
    ("link", "on_success"): "enqueue the next task with depends_on, or use steps",
    ("base", "actor_class"): "use a decorator below @tasks.task(), or middleware for all tasks",
    ("rate_limit",): "set rate_limit on the queue, with tasks.queue()",
    ("acks_late", "reject_on_worker_lost"): "remove it, because a job is acked after it has run",
    ("track_started",): "remove it, because status() always shows that a job is running",
    ("serializer",): "remove it, because arguments are stored as JSON",
    ("args", "kwargs"): "pass the arguments to enqueue() as you would to the function",
    ("conn", "autocommit", "children"): "pass it to using()",
    # @tasks.task() accepts the following options, but using() does not.
    ("timeout",): "limit one call with max_run_time, which cannot lengthen the task's timeout",
    ("name", "dead_letter_on", "transactional"): "pass it to @tasks.task()",
}


def unknown_option(name: str) -> TypeError:
    """Return the error for an option that a task does not accept."""
    advice = _advice(name)
    return TypeError(f"unknown task option {name}" + (f"; {advice}" if advice else ""))


def misplaced_option(name: str) -> str | None:
    """Return the hint for an unexpected keyword argument that has the name of an option."""
    rule = "A call takes only the function's arguments"
    if name in {*EnqueueOptions.__annotations__, "conn", "autocommit", "children", "on_failure"}:
        return f"{rule}. Write task.using({name}=...).enqueue(...)."
    if advice := _advice(name):
        return f"{rule}. If you meant the option {name}, {advice}."
    return None


def _advice(name: str) -> str | None:
    return next((advice for names, advice in _ADVICE.items() if name in names), None)
