"""Each entry page prints the recommended settings. The lab stages incidents against them."""

from datetime import timedelta

import pytest

from lab.week.setups import read_setups
from support.pages import create_queues, queue_statements
from support.postgres.servers import ROOT

SETUPS = read_setups(ROOT)


@pytest.mark.parametrize("setup", SETUPS.values(), ids=SETUPS)
def test_the_settings_of_a_page(setup, client, conn, database):
    queue = setup.task.get("queue", "default")
    for statement in queue_statements(setup.page):
        conn.execute(statement)
    create_queues(setup.page, database)
    if setup.django is not None:
        client.create_queue(queue, **setup.django.get("QUEUES", {}).get(queue, {}))

    assert client.retry_window(queue).shortest >= timedelta(days=1)
    assert ("timeout" in setup.task) == ("hanging calls" in setup.incidents)
    assert ("--announce-stop" in setup.worker) == ("deployments" in setup.incidents)
    prunes = "removed schedule" in setup.incidents
    assert ("--prune-schedules" in setup.worker, bool(setup.application)) == (prunes, prunes)
