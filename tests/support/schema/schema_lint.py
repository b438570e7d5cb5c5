"""Rules for the installed schema. Each returns one line per violation.

The rules read the catalog rather than the source, so they apply to every installation method.
"""

import re

SCHEMA = "pgq_sql"

# The documented SQLSTATEs. A function may raise no other.
SQLSTATES = frozenset(
    {
        "JQ001",  # no such queue
        "JQ002",  # lease lost
        "JQ003",  # no such job
        "JQ004",  # not possible in this state
        "JQ005",  # unknown option
        "JQ006",  # version mismatch
        "JQ007",  # payload too large
        "JQ008",  # too many steps or signals
        "22023",  # bad argument
        "42501",  # not allowed
        "0A000",  # server too old
        "25001",  # needs a READ COMMITTED transaction
    }
)

# These name roles, tables or partitions, which a static statement cannot take as parameters.
DYNAMIC_SQL = frozenset(
    {
        "_apply_grants",
        "_revoke_reads",
        "_sweep_history",
        "_sweep_side_table",
        "_sweep_discarded_jobs",
        "_expiry_days",
        "_index_history",
        "_index_unused_history",
        "_irregular_history",
        "_delete_expired_history",
        "_drop_legacy_tables",  # retired
        "_apply_storage",
        "_finish_release",
        "set_shard",
    }
)

# The planner must inline these, which a SET clause prevents. They are not SECURITY DEFINER and run
# under the search_path of the function that calls them.
INLINED = [
    "_next_side_row_check",
    "_advice_observations",
    "_group_limits",
    "_has_group_limits",
    "_group_cursors",
    "_is_tenant",
    "_first_parked",
    "_schedule_declarers",
    "_recent_starts",
    "_last_excess_start",
    "_rate_limited_until",
    "_queue_limits",
    "_queues_of_limits",
    "_limit_state",
    "_places_ahead",
    "_has_parked_jobs",
    "_group_backlog",
    "_backlog_advice",
    "_backlog_hint",
    "_reported_until",
    "_has_evidence_of_claims",
    "_queue_lanes",
    "_first_jobs",
    "_lane_heads",
    "_due_in_lane",
    "_waiting_in_group",
    "_holders_in_group",
    "_first_due_at",
    "_failed_runs",
    "_ready_jobs",
    "_running_jobs",
    "_long_running_jobs",
    "_last_failed_run",
    "_latest_failures",
    "_group_stall",
    "_parked_groups",
    "_skipping_schedules",
    "_has_unknown_task",
    "_is_postponed",
    "_group_size",
    "_groups_below",
    "_key_row",
    "_kept_lane",  # retired
    "_next_job_id",
    "_producer_clock",
    "_attempt_start",
    "_dead_scan_start",
    "_history_row",
    "_stored_job",
    "_watermark",
]

# claim, heartbeat and release update these columns. Indexing one would prevent HOT updates.
HOT_COLUMNS = frozenset({"attempt", "last_error", "lease_until", "token", "worker"})

# This table keeps Alembic's DDL, so that Alembic can take over any installation.
VERSION_TABLE = "alembic_version"

# These types lose time zones or precision, or have a better replacement.
UNWANTED_TYPES = frozenset(
    {"timestamp", "time", "timetz", "json", "varchar", "bpchar", "money", "float4", "int2vector"}
)

TOKEN = re.compile(
    r"""
    (?P<comment> --[^\n]* | /\*.*?\*/ )
  | (?P<string>  (?: \b[eE] )? '(?:[^'\\]|''|\\.)*' | \$(?P<tag>\w*)\$.*?\$(?P=tag)\$ )
  | (?P<quoted>  "(?:[^"]|"")*" )
  | (?P<word>    [A-Za-z_][A-Za-z0-9_$]* )
  | (?P<other>   \S )
    """,
    re.VERBOSE | re.DOTALL,
)


def tokens(text):
    """Split SQL into (kind, text); kinds: comment, string, quoted, word, other."""
    for match in TOKEN.finditer(text):
        kind = match.lastgroup
        yield ("string" if kind == "tag" else str(kind)), match.group()


def statements(body):
    """Yield the tokens of each statement in a function body, without comments."""
    found = []
    for kind, text in tokens(body):
        if text == ";":
            yield found
            found = []
        elif kind != "comment":
            found.append((kind, text))
    yield found


def _strings(conn, query):
    return [str(row[0]) for row in conn.execute(query, {"schema": SCHEMA}).fetchall()]


def _bodies(conn):
    rows = conn.execute(
        "select proname, prosrc from pg_proc"
        " where pronamespace = %s::regnamespace order by proname",
        [SCHEMA],
    ).fetchall()
    return [(str(name), str(body)) for name, body in rows]


def overloads(conn):
    """No function is overloaded, so the types of literals never change which one is called."""
    return _strings(
        conn,
        "select format('%%s has %%s versions', proname, count(*)) from pg_proc"
        " where pronamespace = %(schema)s::regnamespace group by proname having count(*) > 1",
    )


def unpinned_search_paths(conn):
    """Every function pins search_path, with pg_temp last, so callers cannot shadow its tables.

    A SQL-standard body is exempt, because its names are resolved when it is created.
    """
    rows = conn.execute(
        "select proname, (select substr(c, length('search_path=') + 1)"
        "   from unnest(proconfig) c where c like 'search_path=%%')"
        " from pg_proc where pronamespace = %s::regnamespace and prosqlbody is null"
        " and (prosecdef or proname <> all (%s)) order by proname",
        [SCHEMA, INLINED],
    ).fetchall()
    return [
        f"{name}: search_path is {path}"
        for name, path in rows
        if str(path).replace('"', "").replace(" ", "") != f"{SCHEMA},pg_temp"
    ]


def jit_with_disabled_plans(conn):
    """A function that disables a plan type also disables JIT, which the cost penalty triggers."""
    return _strings(
        conn,
        "select proname || ' does not set jit = off' from pg_proc"
        " where pronamespace = %(schema)s::regnamespace"
        " and proname <> '_excess_slot_holders'"  # inherits the setting from its only caller
        " and proconfig::text ~ 'enable_[a-z]+=off' and 'jit=off' <> all (proconfig)",
    )


def open_to_public(conn):
    """PUBLIC holds no privilege on the schema nor on anything in it."""
    return _strings(
        conn,
        """
        with acl (object, acl) as (
          select 'schema ' || nspname, coalesce(nspacl, acldefault('n', nspowner))
          from pg_namespace where oid = %(schema)s::regnamespace
          union all
          select 'function ' || proname, coalesce(proacl, acldefault('f', proowner))
          from pg_proc where pronamespace = %(schema)s::regnamespace
          union all
          select 'relation ' || relname, coalesce(relacl,
            acldefault(case relkind when 'S' then 's' else 'r' end::"char", relowner))
          from pg_class
          where relnamespace = %(schema)s::regnamespace and relkind in ('r', 'p', 'v', 'm', 'S')
          union all
          select format('column %%s.%%s', relname, attname), attacl
          from pg_attribute join pg_class on pg_class.oid = attrelid
          where relnamespace = %(schema)s::regnamespace and attacl is not null
          union all
          select 'type ' || typname, coalesce(typacl, acldefault('T', typowner))
          from pg_type where typnamespace = %(schema)s::regnamespace and typtype in ('d', 'e', 'r')
        )
        select format('%%s: %%s', object, privilege_type) from acl, aclexplode(acl)
        where grantee = 0 order by 1
        """,
    )


def public_functions_as_invoker(conn):
    """Public functions are SECURITY DEFINER, because callers have no privileges on the tables."""
    return _strings(
        conn,
        "select proname || ' is not security definer' from pg_proc"
        " where pronamespace = %(schema)s::regnamespace and proname !~ '^_' and not prosecdef"
        " order by proname",
    )


def without_comment(conn):
    """Public functions, tables, types, views and view columns have a comment."""
    return _strings(
        conn,
        """
        select 'function ' || proname from pg_proc
        where pronamespace = %(schema)s::regnamespace and proname !~ '^_'
          and obj_description(oid, 'pg_proc') is null
        union all
        select 'relation ' || relname from pg_class
        where relnamespace = %(schema)s::regnamespace and relkind in ('r', 'p', 'v', 'm')
          and relname <> 'alembic_version' and obj_description(oid, 'pg_class') is null
        union all
        select 'type ' || relname from pg_class
        where relnamespace = %(schema)s::regnamespace and relkind = 'c'
          and obj_description(reltype, 'pg_type') is null
        union all
        select format('column %%s.%%s', relname, attname)
        from pg_attribute join pg_class on pg_class.oid = attrelid
        where relnamespace = %(schema)s::regnamespace and relkind in ('v', 'm') and attnum > 0
          and not attisdropped and col_description(attrelid, attnum) is null
        union all
        select 'schema ' || nspname from pg_namespace
        where oid = %(schema)s::regnamespace and obj_description(oid, 'pg_namespace') is null
        order by 1
        """,
    )


def undocumented_errors(conn):
    """Every RAISE has a documented, literal SQLSTATE and a message that starts in lower case."""
    return [
        f"{name}: {problem}" for name, body in _bodies(conn) for problem in raise_problems(body)
    ]


def raise_problems(body):
    """Yield the violations among the RAISE statements of a function body."""
    for statement in statements(body):
        words = [text.lower() if kind == "word" else text for kind, text in statement]
        if "raise" not in words:
            continue
        rest = words[words.index("raise") + 1 :]
        if not rest or rest[0] in {"debug", "log", "info", "notice", "warning"}:
            continue
        shown = " ".join(["raise", *rest])[:70]
        code = _following(rest, "errcode", skip="=") or _following(rest, "sqlstate")
        # A handler that adds context re-raises the SQLSTATE it caught.
        reraised = "errcode = sqlstate" in " ".join(rest)
        if not reraised and (code is None or code.strip("'") not in SQLSTATES):
            yield f"no documented SQLSTATE in: {shown}"
        message = _following(rest, "message", skip="=") or next(
            (text for text in rest[:2] if text.startswith("'") and text != code), None
        )
        if message is None:
            yield f"no literal message in: {shown}"
        elif message[1:2].isupper():
            yield f"message begins with a capital in: {shown}"


def _following(words, word, skip=""):
    if word not in words:
        return None
    rest = [text for text in words[words.index(word) + 1 :] if text not in (skip, ":")]
    return rest[0] if rest and rest[0].startswith("'") else None


def dynamic_sql(conn):
    """Only the functions in DYNAMIC_SQL use EXECUTE."""
    return [
        f"{name} executes dynamic SQL"
        for name, body in _bodies(conn)
        if name not in DYNAMIC_SQL
        and any(kind == "word" and text.lower() == "execute" for kind, text in tokens(body))
    ]


def narrow_numbers(conn):
    """Ids, tokens and counters are bigint, in tables, arguments and sequences."""
    return _strings(
        conn,
        r"""
        with named (object, name, type) as (
          select relname, attname, atttypid
          from pg_attribute join pg_class on pg_class.oid = attrelid
          where relnamespace = %(schema)s::regnamespace and relkind in ('r', 'p', 'v', 'm', 'c')
            and attnum > 0
          union all
          select proname, arg.name, arg.type
          from pg_proc,
            unnest(proargnames, coalesce(proallargtypes, proargtypes::oid[])) arg (name, type)
          where pronamespace = %(schema)s::regnamespace
        )
        select format('%%s.%%s is %%s', object, name, type::regtype) from named
        where name ~ '^_?(id|.*_ids?|tokens?|seq|ordinal|count)$'
          and type in ('int2'::regtype, 'int4'::regtype, 'int2[]'::regtype, 'int4[]'::regtype)
        union all
        select format('sequence %%s is %%s', relname, seqtypid::regtype)
        from pg_sequence join pg_class on pg_class.oid = seqrelid
        where relnamespace = %(schema)s::regnamespace and seqtypid <> 'int8'::regtype
        order by 1
        """,
    )


def unwanted_types(conn):
    """Columns use timestamptz, text and jsonb rather than their alternatives."""
    rows = conn.execute(
        "select relname, attname, typname from pg_attribute"
        " join pg_class on pg_class.oid = attrelid join pg_type t on t.oid = atttypid"
        " where relnamespace = %s::regnamespace and relkind in ('r', 'p', 'v', 'm') and attnum > 0"
        " and relname <> %s order by 1, 2",
        [SCHEMA, VERSION_TABLE],
    ).fetchall()
    return [f"{table}.{column} is {name}" for table, column, name in rows if name in UNWANTED_TYPES]


def replaced_clock(conn):
    """_now() returns the server's clock. A test clock must never be installed."""
    row = conn.execute(
        "select coalesce(pg_get_function_sqlbody(oid), prosrc) from pg_proc"
        " where proname = '_now' and pronamespace = %s::regnamespace",
        [SCHEMA],
    ).fetchone()
    body = None if row is None else row[0]
    return [] if body == "RETURN clock_timestamp()" else [f"_now() is: {body}"]


def indexed_hot_columns(conn):
    """No index of `job` refers to a column that a claim updates, even in its predicate."""
    rows = conn.execute(
        "select indexrelid::regclass::text, pg_get_indexdef(indexrelid) from pg_index"
        " join pg_class on pg_class.oid = indrelid where relnamespace = %s::regnamespace"
        " and relname = 'job' order by 1",
        [SCHEMA],
    ).fetchall()
    found = []
    for index, definition in rows:
        # The text before USING names the index and its table.
        columns = str(definition).partition(" USING ")[2]
        words = {text for kind, text in tokens(columns) if kind == "word"}
        found.extend(f"{index} contains {word}" for word in sorted(words & HOT_COLUMNS))
    return found


def without_identity(conn):
    """Every table has a replica identity, or deletes would fail once it is published."""
    return _strings(
        conn,
        """
        select relname from pg_class c
        where relnamespace = %(schema)s::regnamespace and relkind in ('r', 'p')
          and relreplident <> 'f'
          and not exists (select from pg_index where indrelid = c.oid and indisprimary)
        order by 1
        """,
    )


def capability_mismatches(conn):
    """The capability matrix lists every public function and view, and nothing else."""
    return _strings(
        conn,
        """
        with existing (kind, name) as (
          select 'function', proname::text from pg_proc
          where pronamespace = %(schema)s::regnamespace
          union all
          select 'view', relname::text from pg_class
          where relnamespace = %(schema)s::regnamespace and relkind in ('v', 'm')
        ), matrix as (
          select * from pgq_sql._capabilities()
        )
        select format('%%s %%s is in no capability', kind, name) from existing
        where name !~ '^_' and (kind, name) not in (select m.kind, m.name from matrix m)
        union all
        select format('%%s %%s is in the matrix and does not exist', kind, name) from matrix
        where (kind, name) not in (select e.kind, e.name from existing e)
        union all
        select format('%%s: unknown capability %%s', name, capability) from matrix
        where capability not in ('producer', 'worker', 'observer', 'control', 'admin', 'owner')
        union all
        select format('%%s: owner-only but also in a capability', name) from matrix
        group by name having bool_or(capability = 'owner') and count(*) > 1
        order by 1
        """,
    )


RULES = (
    overloads,
    unpinned_search_paths,
    jit_with_disabled_plans,
    open_to_public,
    public_functions_as_invoker,
    without_comment,
    undocumented_errors,
    dynamic_sql,
    narrow_numbers,
    unwanted_types,
    replaced_clock,
    indexed_hot_columns,
    without_identity,
    capability_mismatches,
)
