"""The released packages, from the Git history."""

import subprocess
from pathlib import Path

from bench.harness.server import ROOT

COMMITS = {
    "0001": "e1616ce",
    "0002": "b446add",
    "0003": "3d51cc6",
    "0004": "96c31e46",
    "0005": "d6b1e830",
    "0006": "777f113e",
    "0007": "00b99c3a",
    "0008": "a9157903",
    "0009": "f4e81225",
    "0010": "555fe283",
    "0011": "6fb0aa49",
    "0012": "86b47f4b",
    "0013": "6830d964",
}
"""The commit of the package that introduced each frozen schema release."""


def extract_old_package(folder: Path, release: str = "0001") -> Path:
    """Extract the package of a schema release and return its import path."""
    return extract_package(folder, COMMITS[release])


def extract_package(folder: Path, revision: str) -> Path:
    """Extract the package of a Git revision and return its import path."""
    archive = subprocess.check_output(["git", "archive", revision], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    (folder / "migrations").rename(folder / "python/pgq_sql/_migrations")
    return folder / "python"
