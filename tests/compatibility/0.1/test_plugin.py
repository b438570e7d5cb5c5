"""An application's tests use the plugin's fixtures and `drain`."""

import pytest

from pgq_sql.testing import drain


@pytest.mark.parametrize("payload", ["first", "second"])
def test_each_test_has_its_own_database(pgq_client, payload):
    assert pgq_client.create_queue("q")
    pgq_client.enqueue("q", payload)
    seen = []

    drain(pgq_client, {"q": lambda job: seen.append(job.payload)})

    assert seen == [payload]


def test_a_failure_is_raised_on_request(pgq_client):
    pgq_client.create_queue("q")
    pgq_client.enqueue("q", {})

    with pytest.raises(KeyError):
        drain(pgq_client, {"q": lambda job: job.payload["to"]}, reraise=True)
