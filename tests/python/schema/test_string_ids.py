"""Wherever JSON carries a job id, a string of digits means the same as the number.

Settlements take ids and tokens as `bigint` arguments, and cursors are text, so neither is JSON.
"""

import json
import re

import psycopg
import pytest

pytestmark = pytest.mark.fresh

FIND = "select job_id from find_jobs(%s)"
CHANGE = "select job_id from change_jobs('suspend', %s)"
BATCH = "select job_id from enqueue_many('q', array['1']::jsonb[], options => %s)"
TREE = "select job_id from enqueue_tree(%s) order by ordinal desc limit 1"
# The call, its JSON argument, and how the job that it returns is related to the job ID.
PLACES = [
    (FIND, '{"ids": [ID]}', "itself"),
    (FIND, '{"ids": [0, ID, "9223372036854775807"]}', "itself"),
    (FIND, '{"parent_id": ID}', "child"),
    (CHANGE, '{"ids": [ID]}', "itself"),
    (CHANGE, '{"parent_id": ID}', "child"),
    (BATCH, '{"items": [{"parent_id": ID}]}', "child"),
    (TREE, '{"queue": "q", "parent_id": ID}', "child"),
    (TREE, '{"queue": "q", "depends_on": [ID]}', "dependent"),
    (TREE, '{"queue": "q", "children": [{"depends_on": [ID]}]}', "dependent"),
]
RELATIONS = {
    "itself": "select %s = %s",
    "child": "select parent_id = %s from get_job(%s)",
    "dependent": "select %s in (select waits_for from job_links(%s))",
}
NOT_IDS = [str(2**63), "9" * 200_000, "", "x", "1.5", "1e3", "1,2", "NULL", "\u0661"]
ID_FIELD = re.compile(r'("(?:id|\w+_id|waits_for|token)": ?)(\d+)')


@pytest.fixture(params=[1, 2**53 + 1, 2**62 + 1])
def job_id(request, client, conn):
    """The id of a job that has one child. A double cannot represent the larger ids."""
    conn.execute("set search_path = pgq_sql")
    conn.execute(f"alter sequence job_id_seq no maxvalue restart {request.param}")
    assert client.enqueue("q").job_id == request.param
    client.enqueue("q", parent_id=request.param)
    return request.param


def test_a_string_names_the_job(conn, job_id):
    for call, template, relation in PLACES:
        for value in (job_id, str(job_id), f"00{job_id}"):
            argument = template.replace("ID", json.dumps(value))
            with conn.transaction(force_rollback=True):
                ((returned,),) = conn.execute(call, [argument])
                (related,) = conn.execute(RELATIONS[relation], [job_id, returned]).fetchone()
                assert related, (call, argument)


@pytest.mark.parametrize("job_id", [1], indirect=True)
def test_other_strings_are_rejected(conn, job_id):
    for call, template, _ in PLACES:
        for value in NOT_IDS:
            with pytest.raises(psycopg.errors.InvalidParameterValue):
                conn.execute(call, [template.replace("ID", json.dumps(value))])


def test_an_external_id_of_digits_is_not_a_job_id(client, job_id):
    other = client.enqueue("q", external_id=str(job_id)).job_id
    assert [job.job_id for job in client.find_jobs({"external_id": str(job_id)})] == [other]


def test_an_import_accepts_ids_and_tokens_as_strings(client, conn, job_id):
    client.enqueue("q", depends_on=[job_id])
    lines = [ID_FIELD.sub(r'\1"\2"', line) for (line,) in conn.execute("select export_jobs()")]
    assert f'"{job_id}"' in "".join(lines)
    client.purge_queue("q")

    conn.execute("select import_jobs(%s)", [lines])
    parent, child, dependent = client.find_jobs({"queue": "q"})
    assert child.parent_id == parent.job_id
    linked = conn.execute(RELATIONS["dependent"], [parent.job_id, dependent.job_id])
    assert linked.fetchone() == (True,)
