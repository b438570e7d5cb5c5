"""A test that a target names cannot leave CI unnoticed, for example when it is renamed."""

import subprocess
import sys

import pytest

from support.postgres.servers import ROOT
from support.targets import REPEATED, TESTS, detectors


def test_make_test_has_the_detector_of_each_recorded_mutant():
    command = [sys.executable, "-m", "pytest", "--target=core", "--collect-only", "--quiet"]
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert listed.returncode == 0, listed.stdout + listed.stderr
    core = {line.removeprefix("tests/python/") for line in listed.stdout.splitlines()}
    assert detectors() - core == set(), (
        "these tests are missing or marked `lab`: find their mutants in tests/lab/killers.json,"
        " and run `make lab ARGS='mutants --only NAME'`"
    )


@pytest.mark.parametrize("target", REPEATED)
def test_the_repeated_tests_exist(target):
    for name in REPEATED[target]:
        path, _, test = name.partition("::")
        assert f"def {test or 'test'}" in (TESTS / path).read_text("utf-8"), name
