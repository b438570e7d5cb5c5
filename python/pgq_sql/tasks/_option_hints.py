"""Says what replaces an option of Celery or Dramatiq, or an option in the wrong place."""

_ADVICE = {
    ("bind",): "remove it and the parameter self, and call current_job()",
    ("max_retries", "retry_kwargs"): "use max_attempts, which also counts the first attempt",
    ("autoretry_for", "dont_autoretry_for", "throws", "retry_when"): (
        "every exception retries the job, except the types in dead_letter_on"
    ),
    ("default_retry_delay", "min_backoff"): "use retry_delay, which is a timedelta",
    ("retry_backoff_max", "max_backoff"): "use retry_max_delay, which is a timedelta",
    ("time_limit", "soft_time_limit"): (
        "use timeout in @tasks.task(), or max_run_time in using(); both are timedeltas"
    ),
    ("countdown",): "use delay, which is a timedelta",
    ("eta",): "use run_at",
    ("expires", "max_age"): "use expires_in, which is a timedelta",
    ("task_id",): "use external_id",
    ("queue_name", "routing_key"): "use queue",
    ("actor_name",): "use name in @tasks.task()",
    ("ignore_result", "store_results", "result_ttl"): "a result is kept only with keep_done",
    ("link_error", "on_retry_exhausted"): "use on_failure",
    ("link", "on_success"): "enqueue the next task with depends_on, or use steps",
    ("base", "actor_class"): "use a decorator below @tasks.task(), or middleware for all tasks",
    ("rate_limit",): "set rate_limit on the queue, with tasks.queue()",
    ("acks_late", "reject_on_worker_lost"): "remove it, because a job is acked after it has run",
    ("track_started",): "remove it, because status() always shows that a job is running",
    ("serializer",): "remove it, because arguments are stored as JSON",
    ("args", "kwargs"): "pass the arguments to enqueue()",
    # @tasks.task() accepts the following options, but using() does not.
    ("timeout",): "limit one call with max_run_time, which cannot lengthen the task's timeout",
    ("name", "dead_letter_on"): "pass it to @tasks.task()",
}


def unknown_option(name: str) -> TypeError:
    """Return the error for an option that a task does not accept."""
    for names, advice in _ADVICE.items():
        if name in names:
            return TypeError(f"unknown task option {name}; {advice}")
    return TypeError(f"unknown task option {name}")
