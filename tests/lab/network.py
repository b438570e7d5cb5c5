"""Connections break between the client and the server, before a call or before its answer."""

from __future__ import annotations

import logging
import os

from harness.load.retrying import Retrying
from lab.experiment import Experiment, Options, Outcome
from support.proxy import Proxy
from support.servers import Choice, install


def run(options: Options) -> Outcome:
    # It warns of each write to a connection that was cut.
    logging.getLogger("asyncio").setLevel(logging.ERROR)
    server = Choice.of(options.pg, os.environ).start()
    try:
        with server.database(prefix="lab") as name:
            dsn = server.dsn(name, server.owner)
            install(dsn)
            with Proxy(dsn) as proxy:
                run = Retrying(dsn, proxy, options.seed)
                wrong = run.run((options.minutes or 3) * 60)
    finally:
        server.drop_role(server.owner)
        server.close()
    return Outcome(
        server=f"{server.label.split(' on ')[0]}, fsync off",
        figures={
            "faults of the network": run.faults,
            "jobs": run.enqueued,
            "enqueues sent again, since nobody knew whether they had counted": run.repeated,
        },
        wrong={f"jobs {what}": count for what, count in wrong.items()},
    )


NETWORK = Experiment(
    name="network",
    about=(
        "A proxy cuts connections, delays what is sent, and swallows calls or their answers, that "
        "of a commit too. Producers send an enqueue again until they are answered, with a dedup "
        "key and a window; consumers ack in the transaction of their effect."
    ),
    trials="jobs",
    promises=(1, 9, 11),
    run=run,
)
