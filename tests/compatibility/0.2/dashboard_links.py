"""Saved links to the dashboard's job list select the same jobs. `after` lists the oldest first."""

import re

from starlette.testclient import TestClient

from pgq_sql import Client
from pgq_sql.web import create_app

with Client() as client:
    client.create_queue("q")
    client.enqueue_many("q", [1, 2, 3])

with TestClient(create_app(password="secret"), base_url="http://localhost") as http:

    def listed(query):
        page = http.get(f"/jobs?queue=q{query}", auth=("ada", "secret"))
        assert page.status_code == 200, page.text
        return list(dict.fromkeys(re.findall(r'/jobs/(\d+)"', page.text)))

    assert sorted(listed("")) == ["1", "2", "3"]
    assert listed("&after=0") == ["1", "2", "3"]
    assert listed("&after=1") == ["2", "3"]
