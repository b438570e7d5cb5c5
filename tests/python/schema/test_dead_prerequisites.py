"""A new job cannot be linked to a job that has died, with or without a dead-letter queue."""

import pytest

from pgq_sql import JobNotFound

LINKS = {
    "depends_on": lambda client, other: client.enqueue("q", "new", depends_on=[other]),
    "batch": lambda client, other: client.enqueue_many("q", ["new"], depends_on=[other]),
    "parent_id": lambda client, other: client.enqueue("q", "new", parent_id=other),
}


def use_dead_letter_queue(client):
    client.create_queue("letters")
    client.alter_queue("q", dead_letter_queue="letters")


@pytest.mark.parametrize("link", LINKS)
@pytest.mark.parametrize("has_letters", [False, True])
def test_a_link_is_refused_until_the_job_has_returned(client, has_letters, link):
    def charge():
        return client.enqueue("q", "charge", external_id="charge").job_id

    if has_letters:
        use_dead_letter_queue(client)
    client.dead_letter_job(charge())
    with pytest.raises(JobNotFound, match="dead letter" if has_letters else "not.* live"):
        LINKS[link](client, charge())
    assert client.claim("q", "w") == []

    if has_letters:
        client.redrive_queue("letters")
    else:
        client.redrive(queue="q")
    LINKS[link](client, charge())
    for payload in ["new", "charge"] if link == "parent_id" else ["charge", "new"]:
        (job,) = client.claim("q", "w", 2)
        assert job.payload == payload
        client.ack(job.job_id, job.token)


def test_the_handler_of_a_dead_letter_can_add_children(client):
    use_dead_letter_queue(client)
    client.dead_letter_job(client.enqueue("q").job_id)
    (letter,) = client.claim("letters", "w")
    client.enqueue("q", parent_id=letter.job_id)
    assert [job.parent_id for job in client.claim("q", "w")] == [letter.job_id]
