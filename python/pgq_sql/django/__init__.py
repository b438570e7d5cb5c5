"""The Django app. Requires the `django` extra.

`tasks` is the project's `Tasks` object, and `client` and `async_client` are its clients. They use
the database that the settings name at the time of each call, and join the current `atomic()` block.

Workers, commands and the dashboard open their own connections, so they see only committed jobs.
These use the alias's login, libpq `OPTIONS` and `assume_role`, but not `pool` or `isolation_level`.
The ORM's `pool` grows with a worker's concurrency unless you set `min_size` or `max_size`.

The migrations run the SQL of `pgq migrate` in one transaction, only on `PGQ["DATABASE"]`. Database
routers must allow the label `pgq_sql` there, and an alias other than `default` needs `--database`.
Without the `admin` capability, `migrate` warns and leaves the queues unchanged. Data migrations can
enqueue tasks that they import.

`sqlmigrate` and downgrades work, but `migrate pgq_sql zero` fails while any job is live or dead.
To delete those too, run `pgq migrate --downgrade --to base --force` without `manage.py`.
"""

from ._ack import atomic_ack
from ._connections import async_client, client
from ._registry import tasks

__all__ = ["async_client", "atomic_ack", "client", "tasks"]
