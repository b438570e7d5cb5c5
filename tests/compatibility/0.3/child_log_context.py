"""A log filter adds the handler's context to a child's record, and the record is written once."""

import logging
from contextvars import ContextVar
from pathlib import Path

from pgq_sql import Client, Worker

tenant = ContextVar("tenant")


def add_tenant(record):
    record.msg = f"[{tenant.get('-')}] {record.msg}"
    return True


handler = logging.FileHandler("log")
handler.addFilter(add_tenant)
logging.basicConfig(handlers=[handler], format="%(message)s")


def bill(job):
    tenant.set(job.payload)
    logging.warning("billing")


if __name__ == "__main__":
    with Client() as client:
        client.create_queue("bills")
        client.enqueue("bills", "acme")
        Worker(client, {"bills": bill}, processes=1).run(until_idle=True)
    assert Path("log").read_text() == "[acme] billing\n"
