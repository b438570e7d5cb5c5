"""A template in which a role has capabilities.

A grant in a test changes the catalog, so the next test would need a new database and new sessions.
"""

from contextlib import contextmanager
from dataclasses import dataclass

import psycopg

from support.fixtures import dbname_of
from support.postgres.servers import Server

DATABASES_OF_ROLE = """
    select distinct datname from pg_shdepend join pg_database d on d.oid = dbid
    where refobjid = %s::regrole"""


@dataclass
class Granted:
    """The name of a template, and the login of the role."""

    server: Server
    template: str
    role: str
    password: str

    def dsn(self, database):
        """Return the role's URI for the owner's URI of a clone."""
        return self.server.dsn(dbname_of(database), self.role, self.password)


@contextmanager
def granted_template(server, template, *capabilities):
    """Yield a `Granted` for a clone of `template` and a new role."""
    role, password = server.create_role()
    try:
        with server.database(template, prefix="pgq_template") as name:
            with psycopg.connect(server.dsn(name, server.owner)) as conn:
                for capability in capabilities:
                    conn.execute("select pgq_sql.grant_access(%s, %s)", [role, capability])
            yield Granted(server, name, role, password)
    finally:
        # The fixture `lend` keeps its last clone.
        server.drop_role(role, *(name for (name,) in server.execute(DATABASES_OF_ROLE, [role])))
