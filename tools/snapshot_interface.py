"""Record a release in tests/interface: its interface in VERSION.txt, and its samples in VERSION/.

VERSION.txt has only the entries that differ from the previous release.

Run `python tools/snapshot_interface.py` once for each release. It needs a PostgreSQL installation
with PL/Proxy. It describes the package that Python imports; to describe another version, use the
Python of that version's installation.
"""

from __future__ import annotations

import sys
from contextlib import ExitStack
from importlib.metadata import version
from pathlib import Path

import psycopg

from interface.catalog import describe_sql
from interface.dashboard import describe_dashboard
from interface.defaults import describe_defaults
from interface.outputs import describe_outputs, describe_router_outputs
from interface.package import describe_package
from interface.routing import describe_router
from interface.samples import write_samples
from interface.text import FOLDER, difference, render, snapshots
from pgq_sql import Client
from pgq_sql._schema import _install
from pgq_sql.router._local import start_cluster
from pgq_sql.testing._servers import database, new_name


def record(path: Path) -> None:
    """Write the snapshot to `path`, and the samples to a folder next to it."""
    with ExitStack() as stack:
        cluster = start_cluster(stack, 3, fsync=False)

        def installed() -> str:
            dsn = stack.enter_context(database(cluster.shards[0], new_name("snapshot")))
            _install.migrate(dsn)
            return dsn

        conn = stack.enter_context(psycopg.connect(installed(), autocommit=True))
        interface = {
            **describe_sql(conn),
            **describe_package(),
            **describe_defaults(conn),
            **describe_dashboard(installed()),
            **describe_outputs(installed()),
            **describe_router_outputs(cluster.dsn, cluster.shards),
            **describe_router(cluster.dsn, cluster.shards),
        }
        write_samples(installed(), path.with_suffix(""))
        with Client(cluster.dsn) as client:
            release = client.check()
    header = (
        f"# Public interface of pgq_sql {path.stem}, schema {release}: changed entries.\n"
        "# Written by tools/snapshot_interface.py. Do not edit.\n"
    )
    previous = next(reversed(snapshots().values()))
    path.write_text(header + render(difference(previous, interface)), encoding="utf-8")


def main() -> int:
    """Record the release, unless its snapshot exists."""
    path = FOLDER / f"{version('pgq_sql')}.txt"
    if path.exists():
        print(f"{path} exists; the snapshot of a release must not change", file=sys.stderr)
        return 1
    record(path)
    print(f"wrote {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
