"""Given an edge-case argument, each public function succeeds or raises a documented SQLSTATE."""

import psycopg
import pytest

from harness.arguments import calls

DOCUMENTED = {"JQ001", "JQ002", "JQ003", "JQ004", "JQ005", "JQ006", "JQ007", "22023"}


def test_edge_case_arguments(conn, record_property):
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute("select pgq_sql.enqueue_many('q', array_fill('{}'::jsonb, array[20]))")
    conn.execute("select pgq_sql.subscribe('a.*', 'q')")
    conn.execute("select pgq_sql.schedule('s', 'q', '@hourly')")
    conn.execute("select pgq_sql.create_limit('s', 5, '1 min')")
    before = functions_and_tables(conn)
    statements = calls(conn)
    wrong = []
    for call in statements:
        try:
            with conn.transaction(force_rollback=True):
                conn.execute(call.encode())
        except psycopg.Error as error:
            if error.sqlstate not in DOCUMENTED:
                wrong.append(f"{error.sqlstate} {str(error).splitlines()[0]}: {call}")
    record_property("calls", len(statements))
    assert not wrong, "\n".join(wrong)
    assert len(statements) > 400
    assert functions_and_tables(conn) == before


JSON_VALUES = [
    "null", "true", "0", "-1", "1.5", "1e400", "99999999999999999999", '""', '"x"', '"1"',
    '"-1 s"', '"{"', '"{1,null}"', '"{{1}}"', '"infinity"', '"[2,1]"', "[]", "[null]", "[[1]]",
    '["x"]', "[1e400]", "{}", '{"x": 1}',
]  # fmt: skip


@pytest.mark.parametrize("level", ["root", "child"])
def test_edge_case_trees(conn, level):
    """Tries each value for each key of a node. An error must name the node."""
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute("select pgq_sql.enqueue('q')")
    wrong = []
    rejected = 0
    rows = conn.execute(
        "select unnest(proargnames[1:pronargs]) from pg_proc"
        " where oid::regproc = 'pgq_sql.enqueue'::regproc"
    ).fetchall()
    for name in [*(name for (name,) in rows), "children", "odd"]:
        for value in JSON_VALUES:
            node = f'{{"queue": "q", "{name}": {value}}}'
            tree = node if level == "root" else f'{{"queue": "q", "children": [{{}}, {node}]}}'
            try:
                with conn.transaction(force_rollback=True):
                    conn.execute("select * from pgq_sql.enqueue_tree(%s)", [tree])
            except psycopg.Error as error:
                rejected += 1
                path = "tree" if level == "root" else "tree.children[2]"
                named = str(error.diag.message_detail).startswith(path)
                if error.sqlstate not in DOCUMENTED or not named:
                    wrong.append(f"{error.sqlstate} {error} {error.diag.message_detail}: {node}")
    assert not wrong, "\n".join(wrong)
    assert rejected > 200


def functions_and_tables(conn):
    return conn.execute(
        "select oid::regprocedure::text from pg_proc where pronamespace = 'pgq_sql'::regnamespace"
        " union all select relname from pg_class where relnamespace = 'pgq_sql'::regnamespace"
        " order by 1"
    ).fetchall()


@pytest.mark.parametrize("payload", ['"\\u0000"', "{", "", "nan"])
def test_invalid_json_is_rejected(conn, payload):
    conn.execute("select pgq_sql.create_queue('q')")
    with pytest.raises(psycopg.DataError) as rejected:
        conn.execute("select pgq_sql.enqueue('q', %s)", [payload])
    assert rejected.value.sqlstate in {"22P02", "22P05"}
