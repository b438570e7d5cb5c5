"""explain_job predicts which jobs claim takes."""

import random

import pytest

from support.schema.injection import redefine

CLAIMABLE = "select job_id from jobs, explain_job(job_id) e where e.reason in ('ready', 'backlog')"
ENQUEUE = "select enqueue('q', group_key => %(group)s, priority => %(n)s::int"
LEASED = "from job where lease_until > _now() order by md5(id || %(salt)s) limit 1"
ANY_JOB = "from (select id from job order by md5(id || %(salt)s) limit 1) j"
STEPS = [
    *[f"{ENQUEUE})"] * 3,
    f"{ENQUEUE}, delay => '5 s')",
    f"{ENQUEUE}, parent_id => id) {ANY_JOB}",
    f"{ENQUEUE}, depends_on => array[id], on_dead => 'hold') {ANY_JOB}",
    *["select claim('q', 'w', 1 + %(n)s)"] * 3,
    *[f"select ack(id, token) {LEASED}"] * 2,
    f"select retry(id, token, delay => '5 s') {LEASED}",
    f"select release(id, token) {LEASED}",
    f"select dead_letter(id, token) {LEASED}",
    *[f"select {action}(id) {ANY_JOB}" for action in ("suspend", "resume", "promote", "cancel")],
]


@pytest.mark.parametrize(
    "seed", [pytest.param(n, marks=() if n == 5 else pytest.mark.lab) for n in range(8)]
)
@pytest.mark.parametrize(
    "setting", ["dead_group => 'block'", "group_limit => 2", "max_running => 2"]
)
def test_claim_takes_the_jobs_that_nothing_blocks(conn, setting, seed):
    rng = random.Random(f"{setting}{seed}")
    conn.execute("set search_path = pgq_sql")
    redefine("_now", "return to_timestamp(current_setting('test.clock')::float8);")(conn)
    conn.execute("set test.clock = 2000000000")
    conn.execute(f"select create_queue('q', visibility_timeout => '1 h', {setting})")
    for step in range(100):
        conn.execute(f"set test.clock = {2_000_000_000 + step}")
        values = {"group": rng.choice(["a", "b", None]), "n": rng.randrange(2), "salt": str(step)}
        conn.execute(rng.choice(STEPS), values)
        with conn.transaction():
            conn.execute("set transaction read only")
            predicted = set(conn.execute(CLAIMABLE))
        with conn.transaction(force_rollback=True):
            claimed = set()
            for _ in range(2):  # parking one job can expose another
                claimed.update(conn.execute("select job_id from claim('q', 'w', 100)"))
        if claimed and "max_running" in setting:
            assert claimed <= predicted, step
        else:
            assert claimed == predicted, step
