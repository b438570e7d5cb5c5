"""Build the files for migration tools in sql/plain from migrations/releases.

sql/plain has two files of the last frozen release: its installation, and the upgrade from the
release before it, which has only the changed definitions. Any other file is deleted. --check fails
if there is one, or if the current release is frozen and its files are out of date. --archive writes
an archive with the installation of the current release and the complete upgrades to it from all
earlier ones.
"""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
from collections.abc import Iterable, Sequence
from pathlib import Path

import build_sql
from pgq_sql._schema import _install, _plain, _releases
from pgq_sql._schema._releases import BASE
from pgq_sql._schema._versions import PACKAGE

ROOT = Path(__file__).resolve().parents[1]
PLAIN = ROOT / "sql/plain"
*EARLIER, CURRENT = _releases.path()


def scripts(starts: Iterable[str]) -> dict[str, bytes]:
    """Return the scripts that lead from the given releases to the current one, by file name."""
    return {
        _name(start): _content(_plain.script(_install.SCHEMA, start, CURRENT)) for start in starts
    }


def _name(start: str) -> str:
    return "install.sql" if start == BASE else f"upgrade_from_{start}.sql"


def _content(script: str) -> bytes:
    return script.encode("ascii") + b"\n"


def release_files() -> dict[str, bytes]:
    """Return the files that the current release writes to sql/plain."""
    upgrade = _plain.script_of_changes(_install.SCHEMA, CURRENT)
    return scripts([BASE]) | {_name(EARLIER[-1]): _content(upgrade)}


def write(folder: Path, files: dict[str, bytes]) -> None:
    """Write files into a folder."""
    folder.mkdir(exist_ok=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)


def archive(folder: Path) -> str:
    """Write the archive into a folder, and return its path."""
    name = f"pgq_sql-{PACKAGE}-sql"
    with tempfile.TemporaryDirectory() as scratch:
        write(Path(scratch, name), scripts(EARLIER) | {"LICENSE": (ROOT / "LICENSE").read_bytes()})
        return shutil.make_archive(str(folder.resolve() / name), "gztar", scratch, name)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run from the command line."""
    assert __doc__
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--check", action="store_true")
    action.add_argument("--archive", type=Path, metavar="FOLDER")
    options = parser.parse_args(arguments)
    if options.archive:
        print(f"wrote {archive(options.archive)}")
        return 0
    present = {path.name: path.read_bytes() for path in PLAIN.glob("*.sql")}
    if build_sql.is_frozen(ROOT):
        wanted = release_files()
    else:
        # The files of the previous release stay as its own installer wrote them.
        wanted = {name: (PLAIN / name).read_bytes() for name in map(_name, (BASE, EARLIER[-2]))}
    if wanted == present:
        return 0
    if options.check:
        print("out of date: sql/plain. Run: python tools/build_plain_sql.py", file=sys.stderr)
        return 1
    for name in present.keys() - wanted.keys():
        (PLAIN / name).unlink()
    write(PLAIN, wanted)
    print("wrote sql/plain")
    return 0


if __name__ == "__main__":
    sys.exit(main())
