"""Record the public interface in tests/interface/names.txt. This needs a server with PL/Proxy.

With --samples, also write the release's samples of stored data to tests/interface/VERSION.
"""

from __future__ import annotations

import argparse
from contextlib import ExitStack
from importlib.metadata import version

from interface.describe import describe_installation, describe_router
from interface.samples import FOLDER, write_samples
from interface.text import RECORD, incompatibilities, parse, render
from pgq_sql._schema import _install
from pgq_sql.router._local import start_cluster
from pgq_sql.testing._servers import database, new_name


def main() -> None:
    """Replace the record, and print the changes that can break a caller of the earlier one."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--samples", action="store_true", help="also write the samples")
    options = parser.parse_args()
    samples = FOLDER / version("pgq_sql")
    if options.samples and samples.exists():
        parser.error(f"{samples} exists, and the samples of a release must not change")

    with ExitStack() as stack:
        cluster = start_cluster(stack, 3, fsync=False)

        def installed() -> str:
            dsn = stack.enter_context(database(cluster.shards[0], new_name("snapshot")))
            _install.migrate(dsn)
            return dsn

        current = describe_installation(installed()) | describe_router(cluster.dsn, cluster.shards)
        if options.samples:
            write_samples(installed(), samples)

    for change in incompatibilities(parse(RECORD.read_text("utf-8")), current):
        print(f"incompatible: {change}")
    RECORD.write_text(render(current), encoding="utf-8")


if __name__ == "__main__":
    main()
