"""`pgq job` and the job page show when an attempt started, and still work on release 0002."""

import json
from datetime import datetime, timedelta

import pytest
from starlette.testclient import TestClient

from pgq_sql import Client
from pgq_sql._schema import _install
from pgq_sql.web import create_app
from support.commands.cli import pgq


@pytest.mark.parametrize("release", ["0002"])
@pytest.mark.lab
def test_only_a_claim_after_the_upgrade_has_a_start(old_database):
    def shown(job_id):
        with TestClient(create_app(old_database, auth=lambda _: True)) as web:
            page = web.get(f"/jobs/{job_id}")
        assert page.status_code == 200
        value = json.loads(pgq(old_database, "job", str(job_id), "--json").out)["started_at"]
        assert (">started<" in page.text.lower()) == (value is not None)
        return value and datetime.fromisoformat(value)

    with Client(old_database) as client:
        client.create_queue("q", visibility_timeout=timedelta(hours=1))
        client.enqueue("q")
        (old,) = client.claim("q", "w")
        client.heartbeat(old.job_id, old.token)
        _install.migrate(old_database)
        assert shown(old.job_id) is None
        client.enqueue("q")
        (new,) = client.claim("q", "w", visibility_timeout=timedelta(days=1))
        assert shown(new.job_id) == client.get_started_at(new.job_id) == new.observed_at
