"""A signal can be sent again after a lost connection."""

import psycopg
import pytest

from pgq_sql import Client
from support.postgres.proxy import Proxy


@pytest.mark.parametrize(("executed", "outcome"), [(False, "delivered"), (True, "duplicate")])
def test_a_repeated_signal_arrives_once(database, client, executed, outcome):
    client.enqueue("q")
    (job,) = client.claim("q", "w")
    client.wait_for(job.job_id, job.token, "paid")
    with Proxy(database) as proxy, Client(proxy.dsn) as sender:
        proxy.trap(".signal(", executed=executed)
        with pytest.raises(psycopg.OperationalError):
            sender.signal(job.job_id, "paid", 7)
        assert sender.signal(job.job_id, "paid", 7) == outcome
    (job,) = client.claim("q", "w")
    assert client.wait_for(job.job_id, job.token, "paid").value == 7
