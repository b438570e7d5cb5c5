"""A monitor reads the first line of a stored error, and counts the records of dead jobs."""

import logging

from pgq_sql import Client, Worker


def charge(job):
    raise ValueError("declined")


class Collector(logging.Handler):
    def __init__(self):
        super().__init__(logging.ERROR)
        self.job_ids = []

    def emit(self, record):
        self.job_ids.append(record.job_id)


if __name__ == "__main__":
    with Client() as client:
        client.create_queue("cards", max_attempts=1)
        for options in ({}, {"processes": 1}):
            collector = Collector()
            logging.getLogger("pgq_sql").addHandler(collector)
            job_id = client.enqueue("cards", {}).job_id
            Worker(client, {"cards": charge}, **options).run(until_idle=True)
            assert client.get_job(job_id).last_error.splitlines()[0] == "ValueError: declined"
            assert collector.job_ids == [job_id]
