"""The page of a parent counts its children."""

import re

from starlette.testclient import TestClient

from pgq_sql.web import create_app


def test_the_page_of_a_parent_shows_the_outcomes_of_its_children(client, database):
    tree = client.enqueue_tree({"queue": "q", "children": [{}] * 10})
    jobs = client.claim("q", "me", 6)
    client.dead_letter(jobs[0].job_id, jobs[0].token)
    for job in jobs[1:3]:
        client.cancel(job.job_id)
    for job in jobs[3:]:
        client.ack(job.job_id, job.token)

    with TestClient(create_app(database, auth=lambda _: True)) as web:
        parent, child = (web.get(f"/jobs/{node.job_id}").text for node in (tree[0], tree[-1]))

    expected = "Children: 10 in all, 3 done, 4 unfinished, 1 dead, 2 cancelled."
    assert expected in re.sub(r"\s+", " ", parent)
    assert "Children:" not in child
