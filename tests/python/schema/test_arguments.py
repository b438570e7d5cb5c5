"""Each public function with each odd value in each place: a documented answer or SQLSTATE."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from harness.arguments import ODD, calls

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.servers import Connection

DOCUMENTED = {"JQ001", "JQ002", "JQ003", "JQ004", "JQ005", "JQ006", "JQ007", "22023"}


for _element in ("text", "integer", "bigint", "interval", "timestamptz", "jsonb"):
    ODD[f"{_element}[]"] = [
        "'{}'",
        "'{null,null}'",
        "'{{null,null}}'",
        f"array[{ODD[_element][0]}, {ODD[_element][1]}]",
        f"array[{ODD[_element][0]}]",
        f"array[{ODD[_element][-1]}, {ODD[_element][-2]}]",
    ]


def test_odd_arguments_are_answered_or_refused(
    conn: Connection, record_property: Callable[[str, object], None]
) -> None:
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute("select pgq_sql.enqueue_many('q', array_fill('{}'::jsonb, array[20]))")
    conn.execute("select pgq_sql.subscribe('a.*', 'q')")
    conn.execute("select pgq_sql.schedule('s', 'q', '@hourly')")
    before = functions_and_tables(conn)
    made = calls(conn)
    wrong = []
    for call in made:
        try:
            with conn.transaction(force_rollback=True):
                conn.execute(call.encode())
        except psycopg.Error as error:
            if error.sqlstate not in DOCUMENTED:
                wrong.append(f"{error.sqlstate} {str(error).splitlines()[0]}: {call}")
    record_property("calls", len(made))
    assert not wrong, "\n".join(wrong)
    assert len(made) > 400
    assert functions_and_tables(conn) == before


ODD_JSON = [
    "null", "true", "0", "-1", "1.5", "1e400", "99999999999999999999", '""', '"x"', '"1"',
    '"-1 s"', '"{"', '"{1,null}"', '"{{1}}"', '"infinity"', '"[2,1]"', "[]", "[null]", "[[1]]",
    '["x"]', "[1e400]", "{}", '{"x": 1}',
]  # fmt: skip


@pytest.mark.parametrize("level", ["root", "child"])
def test_odd_trees_are_answered_or_refused(conn: Connection, level: str) -> None:
    """Each name in a node with each odd value; what is refused names the node."""
    conn.execute("select pgq_sql.create_queue('q')")
    conn.execute("select pgq_sql.enqueue('q')")
    wrong = []
    refused = 0
    rows = conn.execute(
        "select unnest(proargnames[1:pronargs]) from pg_proc"
        " where oid::regproc = 'pgq_sql.enqueue'::regproc"
    ).fetchall()
    for name in [*(name for (name,) in rows), "children", "odd"]:
        for value in ODD_JSON:
            node = f'{{"queue": "q", "{name}": {value}}}'
            tree = node if level == "root" else f'{{"queue": "q", "children": [{{}}, {node}]}}'
            try:
                with conn.transaction(force_rollback=True):
                    conn.execute("select * from pgq_sql.enqueue_tree(%s)", [tree])
            except psycopg.Error as error:
                refused += 1
                place = "tree" if level == "root" else "tree.children[2]"
                named = str(error.diag.message_detail).startswith(place)
                if error.sqlstate not in DOCUMENTED or not named:
                    wrong.append(f"{error.sqlstate} {error} {error.diag.message_detail}: {node}")
    assert not wrong, "\n".join(wrong)
    assert refused > 200


def functions_and_tables(conn: Connection) -> list[tuple[object, ...]]:
    return conn.execute(
        "select oid::regprocedure::text from pg_proc where pronamespace = 'pgq_sql'::regnamespace"
        " union all select relname from pg_class where relnamespace = 'pgq_sql'::regnamespace"
        " order by 1"
    ).fetchall()


@pytest.mark.parametrize("payload", ['"\\u0000"', "{", "", "nan"])
def test_a_payload_that_is_not_json_is_refused(conn: Connection, payload: str) -> None:
    conn.execute("select pgq_sql.create_queue('q')")
    with pytest.raises(psycopg.DataError) as refused:
        conn.execute("select pgq_sql.enqueue('q', %s)", [payload])
    assert refused.value.sqlstate in {"22P02", "22P05"}
