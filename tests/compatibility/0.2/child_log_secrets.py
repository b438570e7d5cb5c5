"""A log filter and a formatter mask the secrets that the program reads when it starts."""

import logging
from pathlib import Path

from pgq_sql import Client, Worker

secrets = []


def mask(record):
    for secret in secrets:
        record.msg, record.args = record.getMessage().replace(secret, "***"), None
    return True


class Masking(logging.Formatter):
    def format(self, record):
        text = super().format(record)
        for secret in secrets:
            text = text.replace(secret, "***")
        return text


formatted, filtered = logging.FileHandler("formatted"), logging.FileHandler("filtered")
formatted.setFormatter(Masking())
filtered.addFilter(mask)
logging.basicConfig(handlers=[formatted, filtered], format="%(message)s")


def sign_in(job):
    logging.warning("password %s was refused", job.payload)


if __name__ == "__main__":
    secrets.append("hunter2")
    with Client() as client:
        client.create_queue("logins")
        client.enqueue("logins", "hunter2")
        Worker(client, {"logins": sign_in}, processes=1).run(until_idle=True)
    for name in ("formatted", "filtered"):
        assert Path(name).read_text() == "password *** was refused\n"
