"""Adds the metrics that a worker's children record to those of the default registry.

The children write files in prometheus_client's multiprocess mode. The parent keeps serving its
default registry, because that mode has no custom collectors, `Info`, `Enum` or `set_function`.
"""

import operator
import os
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from copy import copy
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, TypeAlias

from prometheus_client import REGISTRY, CollectorRegistry, Metric
from prometheus_client.multiprocess import MultiProcessCollector, mark_process_dead
from prometheus_client.samples import Sample

from ...worker._internal import after_child_exit, log

VARIABLE = "PROMETHEUS_MULTIPROC_DIR"
TOTALS = ("counter", "histogram", "summary")
"""The types whose values are sums over all processes. A file's name starts with its type."""

Combine: TypeAlias = Callable[[float, float], float]
Series: TypeAlias = tuple[str, frozenset[tuple[str, str]]]


@contextmanager
def registry_with_children() -> Iterator[CollectorRegistry]:
    """Yield a registry that includes the metrics of the children that start in the block."""
    with ExitStack() as stack:
        given = os.environ.get(VARIABLE, os.environ.get(VARIABLE.lower()))
        folder = _temporary_folder(stack) if given is None else Path(given)
        if folder is None:
            yield REGISTRY
            return
        children = _Children(folder, is_temporary=given is None)
        stack.callback(children.ended, os.getpid())
        after_child_exit.append(children.ended)
        stack.callback(after_child_exit.remove, children.ended)
        yield _Registry(children)


def _temporary_folder(stack: ExitStack) -> Path | None:
    try:
        folder = TemporaryDirectory(prefix="pgq-metrics-", ignore_cleanup_errors=True)
    except OSError as error:
        log.warning(
            "the metrics of child processes are not exported: %s; set %s to a writable directory",
            error,
            VARIABLE,
        )
        return None
    # prometheus_client chooses its mode on import, so this changes only that of the children.
    os.environ[VARIABLE] = stack.enter_context(folder)
    stack.callback(os.environ.pop, VARIABLE, None)
    return Path(folder.name)


class _Children:
    """The directory in which the children record their metrics."""

    def __init__(self, folder: Path, *, is_temporary: bool) -> None:
        self._folder = folder
        self.is_temporary = is_temporary
        self._ended: list[Metric] = []
        """The totals from the files that `ended` has removed."""
        # A scrape must find each value either in a file or in `_ended`.
        self._lock = threading.Lock()

    def collect(self) -> list[Metric]:
        with self._lock:
            recorded = _read(self._files("*", *TOTALS, "gauge_*"))
            return _merge([*self._ended, *recorded], operator.add)

    def ended(self, pid: int) -> None:
        """Drop a process's live gauges. Keep a temporary directory from growing with each child."""
        try:
            with self._lock:
                mark_process_dead(pid, str(self._folder))  # type: ignore[no-untyped-call]
                if self.is_temporary:
                    totals = _read(self._files(pid, *TOTALS))
                    for file in self._files(pid, *TOTALS, "gauge_all"):
                        file.unlink()
                    self._ended = _merge([*self._ended, *totals], operator.add)
        except Exception as error:  # a killed child may leave a damaged file
            log.warning("cannot collect the metrics of process %d: %s", pid, error)

    def _files(self, pid: int | str, *kinds: str) -> list[Path]:
        return [file for kind in kinds for file in self._folder.glob(f"{kind}_{pid}.db")]


def _read(files: Iterable[Path]) -> list[Metric]:
    # A file is empty for a moment after a child has created it.
    paths = [str(file) for file in files if file.stat().st_size]
    return list(MultiProcessCollector.merge(paths))  # type: ignore[no-untyped-call]


class _Registry(CollectorRegistry):
    """Serves each series of the parent and the children once, or only those with given names."""

    def __init__(self, children: _Children, names: set[str] | None = None) -> None:
        super().__init__()
        self._children, self._selected = children, names

    def restricted_registry(self, names: Iterable[str]) -> Any:
        return _Registry(self._children, set(names))

    def collect(self) -> list[Metric]:
        names = self._selected
        own = list((REGISTRY if names is None else REGISTRY.restricted_registry(names)).collect())
        values = {_series(sample): sample.value for family in own for sample in family.samples}
        recorded = []
        for family in self._children.collect():
            samples = [one for one in family.samples if names is None or one.name in names]
            if family.type == "gauge":
                samples = [one for one in samples if not _repeats_parent(one, values)]
            if samples:
                recorded.append(_with_samples(family, samples))
        # The application's directory also holds the parent's counts, which must not count twice.
        return _merge([*own, *recorded], operator.add if self._children.is_temporary else max)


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


def _merge(families: Iterable[Metric], combine: Combine) -> list[Metric]:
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
                known[series] = earlier._replace(value=combine(earlier.value, sample.value))
    return [_with_samples(family, samples[name].values()) for name, family in first.items()]


def _series(sample: Sample) -> Series:
    return sample.name, frozenset(sample.labels.items())


def _with_samples(family: Metric, samples: Iterable[Sample]) -> Metric:
    """Return a copy, because a custom collector may return the same object at each scrape."""
    changed = copy(family)
    changed.samples = list(samples)
    return changed
