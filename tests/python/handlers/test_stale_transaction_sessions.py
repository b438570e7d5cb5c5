"""What one job leaves behind in the session of its transaction does not fail the next job."""

SPOILERS = [
    "set default_transaction_read_only = on",
    "select",
    "set array_nulls = off; set search_path = ''; set datestyle = sql, dmy",
    "select",
]


def run_statement(job, statement):
    with job.transaction() as conn:
        conn.execute(statement)


async def run_async_statement(job, statement):
    async with job.transaction() as conn:
        await conn.execute(statement)


def test_the_next_job_gets_a_session_that_serves(mode, client):
    for statement in SPOILERS:
        mode.enqueue(client, run_async_statement if mode.is_async else run_statement, statement)
    mode.run(client)
    assert [(job.state, job.attempt) for job in client.list_jobs()] == [("done", 1)] * len(SPOILERS)
