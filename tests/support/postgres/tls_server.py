"""A server whose loopback port requires TLS and SCRAM. Its private socket trusts every user."""

import shutil
import socket
from contextlib import closing, contextmanager
from pathlib import Path

from psycopg.conninfo import make_conninfo

from pgq_sql._local_server._launcher import run_as
from support.postgres.servers import Choice, wait_until

HOST = "127.0.0.1"
HBA = f"local all all trust\nhostssl all all {HOST}/32 scram-sha-256\n"
CERTIFICATE = (
    f"req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={HOST}"
    " -keyout server.key -out server.crt"
)


@contextmanager
def tls_server(bindir):
    with socket.create_server((HOST, 0)) as free:
        port = free.getsockname()[1]
    settings = {"listen_addresses": HOST, "port": port}
    with closing(Choice(bindir=bindir).start(in_memory=True, settings=settings, hba=HBA)) as server:
        cluster = server.cluster
        run_as(cluster.account, cluster.data, Path(shutil.which("openssl")), *CERTIFICATE.split())
        server.execute("alter system set ssl = on")
        server.execute("select pg_reload_conf()")
        wait_until(lambda: server.execute("show ssl") == [("on",)], 60, message="TLS")
        yield server


def tls_dsn(server, dbname="postgres", **settings):
    """Return a connection string without a login that verifies the server's certificate."""
    verified = {"sslmode": "verify-full", "sslrootcert": str(server.cluster.data / "server.crt")}
    return make_conninfo(host=HOST, port=server.port, dbname=dbname, **verified | settings)


def write_password_file(path, user, password):
    new = path.with_suffix(".new")
    new.touch(0o600)
    new.write_text(f"*:*:*:{user}:{password}\n")
    new.replace(path)
