"""Short forms of the promises in docs/explanation/promises.md, by number."""

PROMISES = {
    1: "A committed job is not lost",
    2: "A job whose enqueue was rolled back never runs",
    3: "A job has at most one unexpired lease",
    4: "Only the current token can settle a job",
    5: "The job of a crashed worker can be claimed again",
    6: "A job runs at most `max_attempts` times",
    7: "A job does not start before its `run_at`",
    8: "A job runs even without a notification",
    9: "An ack commits atomically with your changes",
    10: "A job is always in exactly one place",
    11: "A queue has at most one queued job per dedup key",
    12: "Jobs of a group start in order, within `group_limit`",
    13: "A queue stays within `max_running` and `rate_limit`",
    14: "A job runs after its children and dependencies",
    15: "A group stays within its rate limit, and starts no job while paused",
    16: "A step's record commits at most once",
    17: "A signal is kept, and ends at most one wait",
    18: "A wait's outcome never changes",
    19: "A Python worker saves a step that returns, and does not call it again",
    20: "Claims stay within named limits and their pauses, and no job starves",
}

TESTS = {
    8: "tests/python/worker/test_listener.py",
    19: "tests/python/handlers/test_step_guarantee.py",
}
"""The test files of the promises that the experiments test in part or not at all."""
