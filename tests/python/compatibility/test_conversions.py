"""Arguments, results and steps get the same JSON, decoded values and errors as in package 0.10."""

import os
import pickle
import subprocess
import sys
from collections import OrderedDict, defaultdict
from contextlib import contextmanager
from functools import reduce
from http import HTTPMethod, HTTPStatus

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from bench.harness.baseline import extract_old_package
from support.postgres.servers import ROOT

TEXTS = st.text(max_size=6) | st.sampled_from(["pgq_unset", "$types", "\\u0000", ":1e5", "é", "aa"])
NUMBERS = (
    st.integers()
    | st.floats()
    | st.sampled_from([2**53 - 1, 2**53, -0.0, 1e14, 1e15, 1e16, 0.1 + 0.2, 5e-324, 9.9])
)
SCALARS = st.none() | st.booleans() | NUMBERS | TEXTS
UNUSUAL = st.sampled_from(["\0", "\ud800", HTTPMethod.GET, HTTPStatus.OK, b"b", 1, None])
JSON = st.recursive(
    SCALARS, lambda inner: st.lists(inner) | st.dictionaries(TEXTS, inner), max_leaves=12
)
OTHERS = st.recursive(
    SCALARS | UNUSUAL | st.dates() | st.decimals(allow_nan=False) | st.uuids(),
    lambda inner: (
        st.lists(inner)
        | st.tuples(inner)
        | st.dictionaries(TEXTS | UNUSUAL, inner)
        | st.dictionaries(TEXTS, inner).map(OrderedDict)
    ),
    max_leaves=6,
)


def nested(depth):
    return reduce(lambda inner, _: [inner], range(depth), 1)


@contextmanager
def converter(package):
    command = [sys.executable, "-P", ROOT / "tests/support/install/conversions.py"]
    environment = os.environ | {"PYTHONPATH": str(package)}
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe) as process:

        def convert(value):
            pickle.dump(value, process.stdin)
            process.stdin.flush()
            return pickle.load(process.stdout)

        yield convert


@pytest.mark.slow
def test_values_are_converted_as_in_package_0_10(tmp_path):
    kinds = defaultdict(set)

    @settings(max_examples=2000, deadline=None, suppress_health_check=list(HealthCheck))
    @given(JSON | OTHERS)
    @example(nested(50))
    @example(nested(51))
    @example(nested(220))
    def compare(value):
        outcomes = current(value)
        assert outcomes == released(value)
        for conversion, (kind, *_) in outcomes.items():
            kinds[conversion].add(kind)

    with (
        converter(extract_old_package(tmp_path, "0010")) as released,
        converter(ROOT / "python") as current,
    ):
        compare()
    # A fault of the program would give both packages the same error.
    assert kinds
    assert [name for name, seen in kinds.items() if "value" not in seen] == []
