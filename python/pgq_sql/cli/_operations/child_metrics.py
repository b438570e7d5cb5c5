"""Adds the metrics that a worker's children record to those of the default registry.

The children write files in prometheus_client's multiprocess mode. The parent keeps serving its
default registry, because that mode has no custom collectors, `Info`, `Enum` or `set_function`.
"""

import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from copy import copy
from functools import partial
from pathlib import Path
from typing import Any, TypeAlias

from prometheus_client import REGISTRY, CollectorRegistry, Metric
from prometheus_client.multiprocess import MultiProcessCollector, mark_process_dead
from prometheus_client.samples import Sample

from ..._addon_support._metrics_directory import (
    VARIABLE,
    create_metrics_directory,
    metrics_directory,
)
from ..._addon_support._recording import logging_failure
from ...worker._internal import after_child_exit, log

TOTALS = ("counter", "histogram", "summary")
"""The types whose values are sums over all processes."""

Series: TypeAlias = tuple[str, frozenset[tuple[str, str]]]


@contextmanager
def registry_with_children() -> Iterator[CollectorRegistry]:
    """Yield a registry that includes the metrics of the children that start in the block."""
    folder = metrics_directory()
    if folder is None:
        # The mode changes how all metrics of a process behave, so the application must choose it.
        log.warning("to export the metrics of child processes, set %s to a directory", VARIABLE)
        yield REGISTRY
        return
    clean_up = partial(_clean_up, folder)
    after_child_exit.append(clean_up)
    try:
        yield _Registry(folder)
    finally:
        after_child_exit.remove(clean_up)
        clean_up(os.getpid())


def _clean_up(folder: Path, pid: int) -> None:
    with logging_failure(f"remove a process's gauges from {VARIABLE}"):
        mark_process_dead(pid, str(folder))  # type: ignore[no-untyped-call]
    # If the directory has been removed, the next child could not define the application's metrics.
    create_metrics_directory()


def _read(folder: Path) -> list[Metric]:
    """Return the children's metrics, or none after a failure, so that the parent's are served."""
    families: list[Metric] = []
    with logging_failure(f"read the metrics in {VARIABLE}"):
        paths = []
        for file in folder.iterdir():  # `glob` would ignore a missing directory
            # A file is empty for a moment after a child has created it, and may end with its child.
            with suppress(FileNotFoundError):
                if file.suffix == ".db" and file.stat().st_size:
                    paths.append(str(file))
        families += MultiProcessCollector.merge(paths)  # type: ignore[no-untyped-call]
    return families


class _Registry(CollectorRegistry):
    """Serves each series of the parent and the children once, or only those with given names."""

    def __init__(self, folder: Path, names: set[str] | None = None) -> None:
        super().__init__()
        self._folder, self._selected = folder, names

    def restricted_registry(self, names: Iterable[str]) -> Any:
        return _Registry(self._folder, set(names))

    def collect(self) -> list[Metric]:
        names = self._selected
        own = list((REGISTRY if names is None else REGISTRY.restricted_registry(names)).collect())
        values = {_series(sample): sample.value for family in own for sample in family.samples}
        recorded = []
        for family in _read(self._folder):
            samples = [one for one in family.samples if names is None or one.name in names]
            if family.type == "gauge":
                samples = [one for one in samples if not _repeats_parent(one, values)]
            if samples:
                recorded.append(_with_samples(family, samples))
        return _merge([*own, *recorded])


def _repeats_parent(gauge: Sample, own: dict[Series, float]) -> bool:
    """Return whether a gauge's sample adds nothing to the parent's.

    Each child imports the application, and so has a copy of the gauges that only the parent sets.
    """
    labels = dict(gauge.labels)
    pid = labels.pop("pid", None)
    value = own.get(_series(gauge._replace(labels=labels)))
    if value is None:
        return False
    return pid == str(os.getpid()) or (value != 0 and gauge.value in (0, value))


def _merge(families: Iterable[Metric]) -> list[Metric]:
    """Join the families that have the same name. Of two values of a gauge, the later one wins."""
    first: dict[str, Metric] = {}
    samples: dict[str, dict[Series, Sample]] = {}
    for family in families:
        if first.setdefault(family.name, family).type != family.type:
            continue
        known = samples.setdefault(family.name, {})
        for sample in family.samples:
            series = _series(sample)
            earlier = known.get(series)
            if earlier is None or family.type not in TOTALS:
                known[series] = sample
            else:
                # The directory also holds the parent's counts, which must not count twice.
                known[series] = earlier._replace(value=max(earlier.value, sample.value))
    return [_with_samples(family, samples[name].values()) for name, family in first.items()]


def _series(sample: Sample) -> Series:
    return sample.name, frozenset(sample.labels.items())


def _with_samples(family: Metric, samples: Iterable[Sample]) -> Metric:
    """Return a copy, because a custom collector may return the same object at each scrape."""
    changed = copy(family)
    changed.samples = list(samples)
    return changed
