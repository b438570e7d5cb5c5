"""Calls of each public function with unusual arguments."""

# A valid value for each argument that has no default.
VALID = {
    "options": "'{}'",
    "signals": "'{a,b}'",
    "queue": "'q'",
    "outbox": "'q'",
    "payloads": "array['1', '2']::jsonb[]",
    "action": "'cancel'",
    "filter": """'{"queue": "q"}'""",
    "worker": "'w'",
    "job_id": "1",
    "token": "1",
    "job_ids": "array[1, 2]::bigint[]",
    "tokens": "array[1, 1]::bigint[]",
    "role": "current_user",
    "capability": "'producer'",
    "dead_letter_queue": "'q'",
    "priority": "1",
    "max_attempts": "2",
    "retries": "1",
    "number": "0",
    "storage": "'logged'",
    "queues": "'{q}'",
    "lines": "'{}'",
    "pattern": "'#'",
    "patterns": "'{a.b}'",
    "shard": "1",
    "topic": "'a.b'",
    "name": "'s'",
    "names": "'{s}'",
    "amount": "1",
    "per": "'1 s'",
    "application": "'a'",
    "key": "'k'",
    "instance": "'i'",
    "schedules": """array['{"name": "s", "queue": "q", "cron": "@daily"}']::jsonb[]""",
    "external_id": "'e'",
    "dedup_key": "'k'",
    "group_key": "'g'",
    "tree": """'{"queue": "q"}'""",
}

# Optional arguments without which these functions reject every call.
EXTRA_ARGUMENTS = {
    "schedule": {"cron": "'@daily'"},
    "next_runs": {"cron": "'@daily'"},
    "report_schedules": {"schedules": VALID["schedules"]},
}

UNUSUAL = {
    "text": [
        "''", "'a''b\"%s $1 \\'", "repeat('x', 100)", "repeat('x', 101)",
        "repeat('é', 60)", "E'\\n'", "'😀'", "'Q'",
        "'q' collate \"POSIX\"",
    ],
    "name": ["''", "'no such'"],
    "integer": ["0", "-1", "2147483647", "-2147483648"],
    "bigint": ["0", "-1", "9223372036854775807", "-9223372036854775808"],
    "double precision": ["0", "-1", "1e308", "'NaN'", "'Infinity'", "'-Infinity'"],
    "interval": [
        "'0'", "'-1 us'", "'9007199254740 ms'", "'9007199254741 ms'", "'178000000 years'",
        "'-178000000 years'", "'1 mon -30 days'",
    ],
    "timestamptz": [
        "'infinity'", "'-infinity'", "'294276-12-31'", "'4713-01-01 BC'", "'10000-01-01'",
    ],
    "boolean": ["true", "false"],
    "numrange": ["'empty'", "'(,)'", "'[-1,1]'", "'[1,)'", "'[0,0]'", "'[1e300,1e301]'", "'(1,1]'"],
    "jsonb": [
        "'null'", "'1'", "'\"x\"'", "'[]'", "'{\"a\": 1}'", "'1e1000'",
        "(repeat('[', 1000) || repeat(']', 1000))::jsonb",
    ],
}  # fmt: skip

for _type in ("text", "integer", "bigint", "interval", "timestamptz", "jsonb", "boolean"):
    UNUSUAL[f"{_type}[]"] = [
        "'{}'",
        "'{null,null}'",
        "'{{null,null}}'",
        f"array[{UNUSUAL[_type][0]}, {UNUSUAL[_type][1]}]",
        f"array[{UNUSUAL[_type][0]}]",
        f"array[{UNUSUAL[_type][-1]}, {UNUSUAL[_type][-2]}]",
    ]

# Intervals can be infinite since PostgreSQL 17.
SINCE_17 = {"interval": ["'infinity'", "'-infinity'"]}


def calls(conn):
    """Returns a call for each function, argument and unusual value. Other arguments are valid."""
    statements = []
    for name, arguments, defaults in conn.execute(
        "select p.proname, array(select array[x.name, format_type(x.type, null)]"
        "   from unnest(p.proargnames, p.proargtypes::oid[]) with ordinality x(name, type, n)"
        "   where x.n <= p.pronargs), p.pronargdefaults"
        " from pg_proc p where p.pronamespace = 'pgq_sql'::regnamespace and p.proname !~ '^_'"
        " order by 1"
    ):
        valid = {a: VALID[a] for a, _ in arguments[: len(arguments) - defaults]}
        valid |= EXTRA_ARGUMENTS.get(str(name), {})
        for argument, kind in arguments:
            kind = kind.replace("timestamp with time zone", "timestamptz")
            values = ["null", *UNUSUAL[kind]]
            if conn.info.server_version >= 170000:
                values += SINCE_17.get(kind, [])
            for value in values:
                given = {**valid, argument: f"({value})::{kind}"}
                listed = ", ".join(f"{a} => {v}" for a, v in given.items())
                statements.append(f"select * from pgq_sql.{name}({listed})")
    return statements
