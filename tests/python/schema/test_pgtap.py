"""Runs the files of tests/sql, and tests the fallback assertions and the TAP parser."""

import re

import pytest

from support.schema import pgtap

PASSING = [
    "ok(true)",
    "is(1.0, 1.00)",
    "is(null::int, null)",
    "isnt(1, null)",
    "cmp_ok(1, '<', 2)",
    "matches('abc'::text, '^a')",
    "alike('abc'::text, 'a%')",
    "is_empty('select where false')",
    "isnt_empty('select null')",
    "results_eq('values (1, null), (2, null)', 'values (1, null), (2, null)')",
    "results_eq('values (1), (2)', array[1, 2])",
    "set_eq('values (2), (1), (1)', array[1, 2])",
    "lives_ok('select 1')",
    "throws_ok('select 1 / 0', '22012', null, 'any message')",
    "throws_ok('select 1 / 0', '22012', 'division by zero')",
    "throws_like('select 1 / 0', '%by zero')",
    "skip('reason', 1)",
]
FAILING = [
    "ok(false)",
    "ok(null)",
    "is(1, 2)",
    "is(null, 1)",
    "isnt(1, 1)",
    "isnt(null::int, null)",
    "cmp_ok(2, '<', 1)",
    "cmp_ok(null, '<', 1)",
    "matches('abc'::text, '^b')",
    "matches(null::text, '')",
    "alike('abc'::text, 'b%')",
    "alike(null::text, '%')",
    "is_empty('select null')",
    "is_empty('select where true')",
    "isnt_empty('select where false')",
    "results_eq('values (1, 2)', 'values (1, null::int)')",
    "results_eq('values (1, 2)', 'values (1)')",
    "results_eq('values (1::bigint)', 'values (1)')",
    "results_eq('values (2), (1)', array[1, 2])",
    "results_eq('values (1), (3)', array[1, 2])",
    "results_eq('values (1), (null)', array[1])",
    "results_eq('values (1)', array[1, null])",
    "set_eq('values (1)', array[1, 2])",
    "set_eq('values (1), (2)', 'values (1)')",
    "lives_ok('select 1 / 0')",
    "throws_ok('select 1', null, null, 'no error')",
    "throws_ok('select 1 / 0', '22023', null, 'wrong code')",
    "throws_ok('select 1 / 0', '22012', 'wrong message')",
    "throws_like('select 1', '%')",
    "throws_like('select 1 / 0', 'zero%')",
]


@pytest.fixture(scope="module")
def template(server, template):
    """The shared template with pgTAP added."""
    with server.database(template, prefix="pgq_template") as name:
        with server.admin(name) as admin:
            pgtap.load(admin)
        yield name


@pytest.mark.parametrize("path", pgtap.FILES, ids=lambda path: f"{path.parent.name}/{path.stem}")
def test_pgtap(path, server, template, lend, record_property):
    with lend(template) as dsn:
        record_property("assertions", pgtap.run(path, server.script_dsn(dsn)))


def use_fallback(admin):
    admin.execute("alter schema tap rename to replaced")
    pgtap.load(admin, pgtap.FALLBACK)


@pytest.mark.parametrize("fallback", [False, True], ids=["selected", "fallback"])
def test_assertions_pass_and_fail(admin, fallback):
    if fallback:
        use_fallback(admin)
    admin.execute("set search_path = tap; select plan(1)")
    for call in PASSING + FAILING:
        tap = pgtap.parse(admin.execute(f"select {call}").fetchone()[0])
        assert (tap.passed, len(tap.failed)) == ((1, 0) if call in PASSING else (0, 1)), call


def test_fallback_defines_every_assertion_in_use(admin):
    use_fallback(admin)
    missing = admin.execute(
        "select proname from pg_proc where pronamespace = 'replaced'::regnamespace"
        " except select proname from pg_proc where pronamespace = 'tap'::regnamespace"
    )
    source = "".join(path.read_text() for path in pgtap.FILES)
    assert not {name for (name,) in missing} & set(re.findall(r"(?<![.\w])(\w+)\(", source)), (
        f"define these in {pgtap.FALLBACK}"
    )


@pytest.mark.lab
def test_every_file_passes_with_the_fallback(server, template):
    for path in pgtap.FILES:
        with server.database(template) as name, server.admin(name) as admin:
            use_fallback(admin)
            pgtap.run(path, server.dsn(name))


@pytest.mark.parametrize(
    ("output", "problem"),
    [
        ("1..2\nok 1 - a\nok 2", None),
        ("1..1\n    1..1\n    ok 1 - inner\nok 1 - outer", None),
        ("1..1\nok 1\n1..1", "2 plans instead of one"),
        ("ok 1 - a\n", "0 plans instead of one"),
        ("1..2\nok 1 - a\n", "2 assertions planned, 1 run"),
        ("1..2\nok 1 - a\nnot ok 2 - b\n# why", "not ok 2 - b"),
        ("1..1\nnot ok 1 - b # TODO later\n", None),
        ("1..1\nok 1 - b # SKIP not here\n", None),
        ("1..0\n", "no assertion"),
        ("", "0 plans instead of one"),
    ],
)
def test_tap_parser(output, problem):
    assert pgtap.parse(output).problems == ([] if problem is None else [problem])
