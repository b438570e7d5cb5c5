"""Every setting of a job survives each way of leaving its queue and returning."""

import json
import random

import psycopg
import pytest

DELAYS = ["100 ms", "500 ms", "10 s", "1 h"]
# Queues and jobs draw from the same few values, so that they often coincide.
SHARED = {
    "max_attempts": [1, 9, 25],
    "visibility_timeout": ["30 s", "1 h"],
    "expires_in": ["2 h", "3 h"],
    "retry_backoff": ["fixed", "linear", "exponential"],
    "retry_factor": [1, 1.1, 2],
    "retry_delay": DELAYS,
    "retry_max_delay": DELAYS,
    "retry_jitter": ["[1,1]", "[0.8,1.2]"],
}
OWN = {
    "priority": [-3, 7],
    "group_key": ["g"],
    "headers": ['{"h": 1}'],
    "on_dead": ["run", "hold", "cancel"],
}
OPTIONS = {
    "keep_done": ["1 day", "3 days"],
    "keep_dead": ["1 day", "5 days"],
    "max_run_time": ["5 min"],
    "on_failure": [{"queue": "hooks"}],
}


def draw(rng, choices):
    return {name: rng.choice(values) for name, values in choices.items() if rng.random() < 0.6}


def call(conn, function, queue, arguments):
    named = "".join(f", {name} => %s" for name in arguments)
    conn.execute(f"select {function}(%s{named})", [queue, *map(str, arguments.values())])


def settings(conn):
    """Return the job's own settings, and those that apply to it with its queue's."""
    own = ", ".join(f"j.{name}" for name in [*SHARED, *OWN, "keep_done"] if name != "priority")
    (row,) = conn.execute(
        f"""select {own}, v.priority, v.payload, get_job_options(j.id) - 'follow_up',
          _job_settings(q, jsonb_strip_nulls(to_jsonb(j)))
        from job j join queue q on q.version = j.settings join jobs v on v.job_id = j.id
        where v.queue = 'q'"""
    ).fetchall()
    return row


def transfer(conn):
    (lines,) = conn.execute("select array(select export_jobs('{q,letters}'))").fetchone()
    conn.execute("select discard_done(job_id) from done_jobs")
    conn.execute("select discard_dead(array[job_id]) from dead_jobs")
    conn.execute("select purge_queue('q'), purge_queue('letters')")
    conn.execute("select import_jobs(%s)", [lines])


@pytest.mark.parametrize("seed", range(4))
def test_settings_survive(database, seed):
    rng = random.Random(seed)
    with psycopg.connect(database, options="-c search_path=pgq_sql") as conn:
        for _ in range(10):
            letters = rng.random() < 0.6
            queue = draw(rng, SHARED) | {"keep_done": "1 day"}
            if letters:
                queue["dead_letter_queue"] = "letters"
            job = draw(rng, SHARED | OWN) | {"options": json.dumps(draw(rng, OPTIONS))}
            conn.execute("select create_queue('letters'), create_queue('hooks')")
            call(conn, "create_queue", "q", queue)
            call(conn, "enqueue", "q", job)
            expected = settings(conn)
            back = "redrive_queue('letters')" if letters else "redrive(queue => 'q')"
            ways = [
                ("select dead_letter_job(job_id) from jobs where queue = 'q'", f"select {back}"),
                (
                    "select cancel(job_id) from jobs where queue = 'q'",
                    "select restore_job(job_id) from done_jobs",
                ),
                ("select", "select"),
            ]
            for leave, come_back in rng.sample(ways, 3):
                conn.execute(leave)
                if rng.random() < 0.5:
                    call(conn, "alter_queue", "q", {"max_attempts": 3, "retry_delay": "7 s"})
                if leave == "select" or rng.random() < 0.3:
                    transfer(conn)
                conn.execute(come_back)
                assert settings(conn) == expected, (queue, job, come_back)
            conn.rollback()
