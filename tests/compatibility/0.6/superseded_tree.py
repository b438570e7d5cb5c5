"""A bulk redrive skips the dead child of a superseded job. A redrive by id returns that child."""

from pgq_sql import Client

with Client() as client:
    client.create_queue("orders")
    root = {"queue": "orders", "on_dead": "cancel", "options": {"external_id": "7"}}
    tree = root | {"children": [{"payload": "charge"}]}
    parent, child = (one.job_id for one in client.enqueue_tree(tree))
    other = client.enqueue("orders", "mail").job_id
    for job in client.claim("orders", "consumer", 2):
        client.dead_letter(job.job_id, job.token, "down")
    assert client.enqueue_tree(tree)[0].outcome == "inserted"

    assert client.restore_job(parent) == "duplicate"
    assert [one.job_id for one in client.redrive(queue="orders")] == [other]
    assert client.get_job(child).state == "dead"

    client.redrive([child])
    assert client.get_job(child).state == "ready"
