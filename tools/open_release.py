"""Open the release after the frozen one.

This writes the new release's empty migrations, raises the version numbers, and records the
commit of the frozen release for the tests of upgrades. The Makefile then builds the generated
files.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import build_sql
from build_sql import RELEASES, SUMS, BuildError

WITH_SCHEMA_NUMBERS = (
    "sql/functions/interface/schema_version.sql",
    "sql/functions/interface/min_client_version.sql",
    "python/pgq_sql/_schema/_versions.py",
    "docs/howto/alembic.md",
    "docs/howto/fastapi.md",
    "docs/howto/upgrade.md",
    "examples/fastapi/migrations/versions/install_queue.py",
)
WITH_PACKAGE_VERSION = {
    "pyproject.toml": '\nversion = "{}"',
    "docs/howto/install.md": "pgq_sql-{}-",
    "docs/howto/production.md": "pgq_sql-{}-",
}

DOWNGRADES_HEADER = "| To | Refused while | Effect on data |\n|---|---|---|\n"

LOCKS = """do $$
begin
  perform _lock_for_migration('{{job, comment}, {access_grant, share row exclusive}}');
end $$;
"""


@dataclass(frozen=True)
class Release:
    """A release. Package 0.N has schema N."""

    number: int

    @property
    def schema(self) -> str:
        """The name of the schema release, such as 0005."""
        return f"{self.number:04}"

    @property
    def package(self) -> str:
        """The version of the package, such as 0.5.0."""
        return f"0.{self.number}.0"

    @property
    def migration(self) -> str:
        """The file name of the Alembic revision and of the Django migration."""
        return f"{self.schema}_package_0_{self.number}.py"


class Edits:
    """The new contents of files. They are written together, so that an error changes nothing."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self.files: dict[str, str] = {}

    def read(self, path: str) -> str:
        """Return a file's text, with the edits so far."""
        return self.files.get(path) or (self._root / path).read_text("utf-8")

    def replace(self, path: str, old: str, new: str) -> None:
        """Replace the first occurrence of a text that the file must contain."""
        text = self.read(path)
        if old not in text:
            raise BuildError(f"{path} does not contain {old!r}: update tools/open_release.py")
        self.files[path] = text.replace(old, new, 1)

    def write(self) -> None:
        """Write the files."""
        for path, text in self.files.items():
            (self._root / path).parent.mkdir(parents=True, exist_ok=True)
            (self._root / path).write_bytes(text.encode())
            print(f"wrote {path}")


def open_release(root: Path, revision: str) -> Release:
    """Open the next release and return it. `revision` is the commit that was released."""
    frozen = _frozen_release(root)
    commit = _released_commit(root, revision, frozen)
    opened = Release(frozen.number + 1)
    edits = Edits(root)
    _add_migrations(edits, frozen, opened)
    _raise_versions(edits, frozen, opened)
    _record_commit(edits, frozen, commit)
    edits.write()
    return opened


def open_if_frozen(root: Path) -> Release:
    """Return the open release. If the current one is frozen, first open the next."""
    current = Release(int(build_sql.current(root)))
    if not build_sql.is_frozen(root):
        return current
    # HEAD can be a contributor's own commit, which was not released and which a rebase replaces.
    tag = _git(root, "tag", "--list", f"v{current.package}")
    revision = tag or _git(root, "rev-list", "--max-count=1", "HEAD", "--", SUMS)
    if not revision:
        raise BuildError(f"Git has no commit that froze release {current.schema}: work in a clone")
    return open_release(root, revision)


def _git(root: Path, *arguments: str) -> str:
    command = ["git", *arguments]
    return subprocess.run(command, cwd=root, capture_output=True, text=True).stdout.strip()


def _frozen_release(root: Path) -> Release:
    current = build_sql.current(root)
    if not build_sql.is_frozen(root):
        raise BuildError(f"release {current} is still open. `make freeze` ends it")
    return Release(int(current))


def _released_commit(root: Path, revision: str, frozen: Release) -> str:
    commit = _git(root, "rev-parse", "--verify", "--short=8", f"{revision}^{{commit}}")
    if not commit or f"{frozen.schema}/up.sql" not in _git(root, "show", f"{commit}:{SUMS}"):
        raise BuildError(f"{revision} is not a commit in which release {frozen.schema} is frozen")
    return commit


def _add_migrations(edits: Edits, frozen: Release, opened: Release) -> None:
    old, new = frozen.schema, opened.schema
    edits.files[f"{RELEASES}/{new}/up.sql"] = (
        f"-- Changes the tables of release {old} to those of release {new}.\n\n{LOCKS}"
    )
    edits.files[f"{RELEASES}/{new}/down.sql"] = (
        f"-- Changes the tables of release {new} back to those of release {old}.\n\n{LOCKS}"
        "\n-- At the next downgrade.\n"
    )
    for folder in ("migrations/versions", "python/pgq_sql/django/migrations"):
        model = edits.read(f"{folder}/{frozen.migration}")
        edits.files[f"{folder}/{opened.migration}"] = _renumbered(model, frozen)


def _raise_versions(edits: Edits, frozen: Release, opened: Release) -> None:
    for path in WITH_SCHEMA_NUMBERS:
        edits.files[path] = _renumbered(edits.read(path), frozen)
    # The README's measured ratios can look like versions, so only its revision changes.
    edits.replace("README.md", f'to="{frozen.schema}"', f'to="{opened.schema}"')
    for path, form in WITH_PACKAGE_VERSION.items():
        edits.replace(path, form.format(frozen.package), form.format(opened.package))
    row = f"| {frozen.schema} | | None |\n"
    edits.replace("docs/reference/compatibility.md", DOWNGRADES_HEADER, DOWNGRADES_HEADER + row)
    heading = f"## Package {opened.package}, schema {opened.schema}"
    edits.replace("CHANGELOG.md", "\n## ", f"\n{heading}\n\nThis release is in development.\n\n## ")


def _record_commit(edits: Edits, frozen: Release, commit: str) -> None:
    edits.replace(
        "bench/harness/baseline.py", "\n}\n", f'\n    "{frozen.schema}": "{commit}",\n}}\n'
    )


def _renumbered(text: str, frozen: Release) -> str:
    """Add one to the numbers of the frozen release and its predecessor: 0005, 0.5 and 0_5."""
    successors = {
        form.format(number): form.format(number + 1)
        for number in (frozen.number - 1, frozen.number)
        for form in ("{:04}", "0.{}", "0_{}")
    }
    numbers = "|".join(map(re.escape, successors))
    return re.sub(rf"(?<![\d.])(?:{numbers})(?!\d)", lambda found: successors[found[0]], text)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run from the command line."""
    assert __doc__
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("commit", nargs="?", default="HEAD", help="the commit that was released")
    choice.add_argument(
        "--if-frozen",
        action="store_true",
        help="keep an open release; otherwise find the released commit in Git",
    )
    parser.add_argument("--root", type=Path, default=build_sql.ROOT, help="the source tree")
    options = parser.parse_args(arguments)
    try:
        if options.if_frozen:
            opened = open_if_frozen(options.root)
        else:
            opened = open_release(options.root, options.commit)
    except BuildError as error:
        print(error, file=sys.stderr)
        return 1
    print(f"release {opened.schema} is open")
    return 0


if __name__ == "__main__":
    sys.exit(main())
