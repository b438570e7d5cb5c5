"""Reads jobs for a table, without the large values that the table truncates or omits."""

from ..._sql_interface._catalog import FUNCTIONS
from ...client import Client
from ...client._internal import database_of
from ...client._views import TASK_NAME
from ...models import JobState

LENGTH = 1000
"""The characters to read of each text.

A table shows at most 200, but a database with the encoding SQL_ASCII counts bytes.
"""

_SHORTENED = {
    # The operator returns a string without its quotes, and other JSON as `format_payload` would.
    "payload": f"left(coalesce(payload #>> array[]::text[], 'null'), {LENGTH})",
    "headers": f"jsonb_build_object('task', left({TASK_NAME}, {LENGTH}))",
    "last_error": f"left(last_error, {LENGTH})",
    "progress": "null::text",
    "result": "null::text",
    "retry_jitter": "null::text",
}


def read(client: Client, function: str, **arguments: object) -> list[JobState]:
    """Call `list_jobs` or `find_jobs`, and return a preview of each job.

    A preview's payload is the start of the payload's text, and its only header is the task name.
    It has the start of the last error, and no progress, result or jitter.
    """
    database, declared = database_of(client), FUNCTIONS[function]
    _, values = database.statements.call(function, arguments)
    columns = ", ".join(f"{_SHORTENED.get(name, name)} as {name}" for name in declared.columns)
    given = ", ".join(f"{name} => %({name})s::{declared.arguments[name]}" for name in values)
    query = f"select {columns} from {{schema}}.{function}({given})"  # noqa: S608
    return [JobState(*row) for row in database.select(None, query, values)]
