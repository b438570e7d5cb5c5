"""The released packages, with their manuals and examples, from the Git history."""

import atexit
import os
import subprocess
import sys
import sysconfig
import tempfile
import tomllib
import venv
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest

from bench.harness.baseline import COMMITS, extract_old_package
from support.postgres.servers import ROOT

SCHEMAS = {f"0.{int(schema)}": schema for schema in COMMITS}
"""The schema release of each released package, oldest first."""

PREVIOUS_PACKAGE = list(SCHEMAS)[-1]

MAIN = "main"
"""The name of the working tree, wherever a release is expected."""


@cache
def _scratch():
    folder = tempfile.TemporaryDirectory(prefix="pgq-releases-")
    atexit.register(folder.cleanup)
    return Path(folder.name).resolve()


@cache
def tree(release):
    """Return the folder with a release's files."""
    if release == MAIN:
        return ROOT
    folder = _scratch() / f"tree-{release}"
    folder.mkdir(exist_ok=True)
    try:
        package = extract_old_package(folder, SCHEMAS[release])
    except (FileNotFoundError, subprocess.CalledProcessError):
        if os.environ.get("PGQ_TEST_HISTORY") == "required":
            raise
        pytest.skip(f"the Git history does not have release {release}")
    (folder / "migrations").symlink_to(package / "pgq_sql/_migrations")
    return folder


def versions(path):
    """Return main, and the previous release if it has another version of a path.

    If Git cannot compare them, the release is included, so that `tree` reports the cause.
    """
    commit = COMMITS[SCHEMAS[PREVIOUS_PACKAGE]]
    command = ["git", "--no-optional-locks", "diff", "--quiet", commit, "--", path]
    with suppress(FileNotFoundError):
        if subprocess.run(command, cwd=ROOT, capture_output=True, check=False).returncode == 0:
            return [MAIN]
    return [MAIN, PREVIOUS_PACKAGE]


@dataclass(frozen=True)
class Installation:
    """A Python environment in which a release is installed."""

    python: Path
    scripts: Path


@cache
def installation(release):
    """Return this environment for main, or a new one with the release and the same dependencies.

    PYTHONPATH would not be enough: the editable installation supplies each module that an old
    package lacks, and the metadata would be that of main.
    """
    if release == MAIN:
        return Installation(Path(sys.executable), Path(sysconfig.get_path("scripts")))
    source = tree(release)
    project = tomllib.loads((source / "pyproject.toml").read_text())["project"]
    folder = _scratch() / f"environment-{release}"
    venv.create(folder, symlinks=True)
    python = folder / "bin/python"
    (site,) = folder.glob("lib/*/site-packages")
    # Python does not process the .pth files of these folders, which leaves main out.
    paths = (source / "python", sysconfig.get_path("purelib"), sysconfig.get_path("platlib"))
    (site / "release.pth").write_text("".join(f"{path}\n" for path in paths))
    _write_metadata(site, project)
    for name, target in project["scripts"].items():
        module, function = target.split(":")
        script = folder / "bin" / name
        script.write_text(
            f"#!{python}\nimport sys\nfrom {module} import {function}\n"
            f"if __name__ == '__main__':\n    sys.exit({function}())\n"
        )
        script.chmod(0o755)
    return Installation(python, folder / "bin")


def _write_metadata(site, project):
    name, version = project["name"], project["version"]
    folder = site / f"{name}-{version}.dist-info"
    folder.mkdir()
    (folder / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
