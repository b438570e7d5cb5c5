"""Builds a migration as one SQL statement, for migration tools that manage the transaction."""

from __future__ import annotations

import re
from collections.abc import Iterable

from . import _install, _releases
from ._releases import BASE
from ._storage import UNCHANGED, Storage

# knex replaces every question mark with a parameter, even in a function's body.
_QUESTION_MARK = "<question mark>"
# The safeupdate extension rejects these statements, which releases up to 0003 have.
_DELETE_ALL = re.compile(r"(?m)^( *delete\sfrom \w+(?: \w+)?);$")

_TEMPLATE = """\
-- {summary}
--
-- This is one statement. It runs in the caller's transaction if there is one, and changes no
-- setting. It does nothing if the schema is already at {reached}.
do $pgq_sql$
declare
  schema_name constant text := {schema};
  installed text;
  detail text;
  hint text;
  context text;
  messages constant text := current_setting('client_min_messages');
begin
perform set_config('pgq_install.schema', schema_name, true);

{prelude}

installed := current_setting('pgq_install.release');
if to_regproc('queue_shard') is not null then
  raise exception 'schema % is a router', quote_ident(schema_name)
    using errcode = 'JQ006', hint = 'Connect to a shard.';
elsif installed = '{start}' then
-- DROP IF EXISTS would send hundreds of notices.
perform set_config('client_min_messages', '{messages}', true);
begin
-- Some tools replace question marks, and some checkouts change line endings.
execute replace(replace($changes$

{changes}

$changes$, '{question_mark}', chr(63)), chr(13), '');
exception when others or query_canceled then
  -- The context of the original error quotes all the text above.
  get stacked diagnostics
    detail = pg_exception_detail, hint = pg_exception_hint, context = pg_exception_context;
  raise exception using errcode = sqlstate, message = sqlerrm,
    detail = concat_ws(chr(10), nullif(detail, ''), left(split_part(context, chr(10), 1), 200)),
    hint = coalesce(nullif(hint, ''), 'Nothing was changed.');
end;
perform set_config('client_min_messages', messages, true);
elsif replace(installed, 'base', '0000') {short_of} '{end}' then
  raise exception 'schema % is at %, this script starts from {start}',
    quote_ident(schema_name), installed
    using errcode = 'JQ006', hint = {hint};
{removal}end if;

{postlude}
end $pgq_sql$;"""

_UPGRADE_HINT = """case installed
      when 'base' then 'Run install.sql. If the queue is in another schema, edit schema_name at '
        'the top of this file.'
      else format('Run upgrade_from_%s.sql and the files after it (see '
        'docs/howto/migration-tools.md), or the script that this command prints: '
        'pgq sql --no-transaction --from %1$s', installed) end"""
_DOWNGRADE_HINT = "format('Generate a script with: pgq sql --from %s.', installed)"


def script(
    schema: str, start: str, end: str, storage: Storage = UNCHANGED, *, force: bool = False
) -> str:
    """Return the statement. It accepts a schema at `start`, and one that has reached `end`."""
    return _statement(schema, start, end, storage, _install.changes(start, end, force=force))


def script_of_changes(schema: str, release: str) -> str:
    """Like `script` from the release before, but with only the definitions that change."""
    start = _releases.before(release)
    return _statement(schema, start, release, UNCHANGED, _install.only_changes(release))


def _statement(schema: str, start: str, end: str, storage: Storage, steps: Iterable[str]) -> str:
    is_upgrade = _install.at_least(start, end) == end != BASE
    changes = "\n\n".join(steps)
    if _install.at_least("0004", end) == end:  # which replaces the functions that this changes
        changes = _DELETE_ALL.sub(r"\1 where true;", changes)
    # The prelude has created the schema if it was missing.
    removal = "\n".join(("else", *_install.remove(), "")) if end == BASE else ""
    return _TEMPLATE.format(
        summary=_summary(start, end),
        reached=f"{end} or {'a later' if is_upgrade else 'an earlier'} release",
        schema=_literal(schema),
        prelude="\n\n".join(_install.checks()),
        start=start,
        # A removal reports a schema that it has to keep.
        messages="notice" if end == BASE else "warning",
        changes=changes.replace("?", _QUESTION_MARK),
        question_mark=_QUESTION_MARK,
        short_of="<" if is_upgrade else ">",
        end=end.replace(BASE, "0000"),
        hint=_UPGRADE_HINT if is_upgrade else _DOWNGRADE_HINT,
        removal=removal,
        postlude="\n\n".join((*_install.configure(storage, end), *_install.postlude())),
    )


def _summary(start: str, end: str) -> str:
    if end == BASE:
        return "Removes the job queue pgq_sql with its queues and their history."
    if start == BASE:
        return f"Installs release {end} of the job queue pgq_sql. Requires PostgreSQL 15 or later."
    return f"Migrates the job queue pgq_sql from release {start} to {end}."


def _literal(schema: str) -> str:
    """Return a string literal without the characters that have a meaning around it."""
    literal = _install.literal(schema)
    escaped = literal.replace("$", r"\044").replace("?", r"\077")
    return literal if escaped == literal else "E" + escaped.removeprefix("E")
