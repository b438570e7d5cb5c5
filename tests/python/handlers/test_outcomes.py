"""A return value or an exception has the same outcome in every mode."""

from pgq_sql import DeadLetter


def double(job, value):
    return [job.attempt, 2 * value]


async def async_double(job, value):
    return double(job, value)


def reject(job, value):
    raise DeadLetter(value)


def test_results_and_failures(mode, client):
    done = [mode.enqueue(client, function, 21) for function in (double, async_double)]
    dead = mode.enqueue(client, reject, "no such order")
    report = mode.run(client)
    assert (report.acked, report.dead) == (2, 1)
    assert [client.wait(job_id, 0) for job_id in done] == [[1, 42]] * 2
    assert client.get_job_errors(dead)[0].error.partition("\n")[0] == "no such order"
