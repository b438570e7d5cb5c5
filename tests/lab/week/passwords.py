"""A password changes under a running worker. These incidents need a `tls_server`."""

import json
import secrets
from functools import partial

from support.pages import code
from support.postgres.tls_server import tls_dsn, write_password_file

PATIENCE = 60


def store_in_password_file(stage, user, password):
    write_password_file(path := stage.folder / "pgpass", user, password)
    stage.environment["PGPASSFILE"] = str(path)


def store_for_pool(stage, user, password):
    new = stage.folder / "secret.new"
    new.write_text(json.dumps({"username": user, "password": password}))
    stage.environment["SECRET_FILE"] = str(new.replace(stage.folder / "secret.json"))


def rotation(store, stage):
    server = stage.server
    user, password = server.create_role()
    for capability in ("worker", "producer"):
        stage.execute("select pgq_sql.grant_access(%s, %s)", [user, capability])
    dsn = stage.environment["PGQ_DSN"] = tls_dsn(server, stage.database, user=user)
    sessions = f"select pid from pg_stat_activity where usename = '{user}'"

    def is_listening():
        locks = "select from pg_locks where locktype = 'advisory' and mode = 'ShareLock'"
        return stage.sql(f"{locks} and pid in ({sessions})")

    def works():
        return (
            stage.enqueue("transaction")
            and stage.wait(stage.is_empty, PATIENCE)
            and stage.wait(is_listening, PATIENCE)
        )

    store(stage, user, password)
    stage.deploy()
    if stage.setup.has_children:  # each job gets a new child, which must log in
        stage.worker("--max-jobs-per-process=1", f"--listener-dsn={dsn}")
    else:
        stage.worker()
    assert works(), stage.output()

    password = secrets.token_hex()
    server.execute(f"alter role {user} password '{password}'")
    store(stage, user, password)
    assert works(), stage.output()

    server.execute(f"select pg_terminate_backend(pid, 10000) from ({sessions}) s")
    return works() and stage.sql("select attempt from pgq_sql.done_jobs") == [(1,)] * 3


def rotation_with_pool(stage):
    example = code("docs/howto/connections.md#Passwords that change", "python")
    (stage.folder / "pooled.py").write_text(example)
    return rotation(store_for_pool, stage)


PASSWORDS = {
    "rotation with a file": partial(rotation, store_in_password_file),
    "rotation with a pool": rotation_with_pool,
}
