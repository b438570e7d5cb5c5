"""An import warns of an existing queue that lacks the named limits of its exported jobs."""


def test_only_a_queue_that_lacks_a_limit_causes_a_warning(client, conn, caplog):
    conn.execute("select pgq_sql.set_limit(n, 1, '1 day') from unnest('{calls,tokens}'::text[]) n")
    client.alter_queue("q", options={"limits": ["calls", "tokens"]})
    lines = list(client.export_jobs())
    client.import_jobs(lines)
    assert "lacks" not in caplog.text
    client.alter_queue("q", options={"limits": ["calls"]})
    client.import_jobs(lines)
    assert 'queue "q" lacks named limits that it has in the export: tokens' in caplog.text
