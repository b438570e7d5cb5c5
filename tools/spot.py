"""Run pgspot on the SQL sources, without ignoring any finding.

pgspot reads plain text, so this tool first substitutes what the installer determines at run time.
`set search_path from current` becomes the actual path. A `return …` body, which pgspot cannot
parse, becomes a quoted one. A variable of one of our row types becomes a record, because pgspot
does not know its fields.

Functions and views get a schema name. Otherwise pgspot reports `create or replace` as unsafe,
because another role might have created the function first. The prelude rules that out: it rejects a
schema in which other roles can create objects.
"""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
from pathlib import Path

from build_sql import ROOT, sources

SCHEMA = "pgq_sql"
PATH = f"{SCHEMA}, pg_temp"


def rendered() -> str:
    """Return the sources as they run in the default schema."""
    sql = "\n".join(source.text for source in sources(ROOT))
    sql = sql.replace("set search_path from current", f"set search_path = {PATH}")
    sql = re.sub(
        r"^return (.*?);$",
        rf"set search_path = {PATH}\nas $$ select \1 $$;",
        sql,
        flags=re.MULTILINE | re.DOTALL,
    )
    # SQL functions without settings are inlined, so they run with the path of their caller.
    # tests/support/schema/schema_lint.py lists them.
    sql = re.sub(r"(\nlanguage sql\n\w+\n)as ", rf"\1set search_path = {PATH}\nas ", sql)
    rows = "|".join(re.findall(r"^create (?:table|type) (\w+)", sql, re.MULTILINE))
    sql = re.sub(
        rf"^(  \w+(?: constant)?) (?:{rows})( :=|;)", r"\1 record\2", sql, flags=re.MULTILINE
    )
    # pgspot cannot parse an assignment to a field of an argument. The expression is still checked.
    sql = re.sub(r"\b(\w+)\.\w+ :=", r"\1 :=", sql)
    sql = re.sub(
        r"^(create (?:or replace )?(?:function|view)) (\w+)",
        rf"\1 {SCHEMA}.\2",
        sql,
        flags=re.MULTILINE,
    )
    return f"create schema {SCHEMA};\nset local search_path = {PATH};\n{sql}"


def spot(sql: str) -> subprocess.CompletedProcess[str]:
    """Run pgspot, which exits with 0 if it finds nothing."""
    with tempfile.NamedTemporaryFile("w", suffix=".sql") as file:
        file.write(sql)
        file.flush()
        return subprocess.run(
            [str(Path(sys.executable).parent / "pgspot"), file.name],
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )


def main() -> int:
    """Check the sources, and verify that pgspot detects an injected fault."""
    sql = rendered()
    # The same text without one search_path setting must fail.
    faulty = spot(sql.replace(f"set search_path = {PATH}\n", "", 1))
    if faulty.returncode == 0:
        print("pgspot overlooked a function without search_path")
        return 1
    done = spot(sql)
    print(done.stdout.strip())
    return done.returncode


if __name__ == "__main__":
    sys.exit(main())
