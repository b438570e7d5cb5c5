"""The `pgq` command.

Exit codes: 0 success, 1 failure, 2 usage error, 3 database unreachable, 130 interrupted.
"""

import sys

try:
    from ._app import app, main
except ModuleNotFoundError as error:
    sys.exit(f"pgq needs {error.name}: pip install 'pgq_sql[standard]'")

__all__ = ["app", "main"]
