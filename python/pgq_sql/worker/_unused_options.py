"""Reports the options of a worker that do not have the effect that their values suggest."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from .._text._flags import require_booleans
from ..errors import InvalidArgument
from ._core._polling import MAX_CLAIM_SIZE
from ._job._consumers import AnyConsumer
from ._options import MAX_ABANDONED, Options, Schedule
from ._runtime._log import log


def check_types(options: Options) -> None:
    """Raise `TypeError` for a value that the worker would misread."""
    require_booleans(
        listen=options.listen,
        find_shard=options.find_shard,
        create_queues=options.create_queues,
        prune_schedules=options.prune_schedules,
        force_schedules=options.force_schedules,
        announce_stop=options.announce_stop,
    )
    if options.processes is True:
        raise TypeError("processes must be a number of processes, not True")


def check_schedule_names(options: Options) -> None:
    """Raise `InvalidArgument` if one schedule would replace another, which would then never run."""
    known: dict[str, Schedule] = {}
    for one in options.schedules:
        if known.setdefault(one.name, one) != one:
            raise InvalidArgument(
                f"the worker has several definitions of schedule {one.name}",
                hint="Give each schedule its own name.",
            )


def log_unused(
    options: Options, consumers: Mapping[str, AnyConsumer], default_concurrency: int
) -> None:
    """Log the options that others override.

    These combinations are valid, so they must not fail a program that turns warnings into errors.
    """
    for message in (
        *_overridden(options, default_concurrency),
        *_unreachable(options, consumers),
    ):
        log.warning("%s", message)


def _overridden(options: Options, default_concurrency: int) -> Iterator[str]:
    if options.processes:
        if options.concurrency not in (default_concurrency, options.processes):
            yield (
                f"concurrency={options.concurrency} has no effect with"
                f" processes={options.processes}, because each process runs one handler at a time"
            )
        if options.max_abandoned != MAX_ABANDONED:
            yield "max_abandoned has no effect with processes, because a timeout ends the process"
    if options.listener_dsn and not options.listen:
        yield "listener_dsn has no effect with listen=False"


def _unreachable(options: Options, consumers: Mapping[str, AnyConsumer]) -> Iterator[str]:
    unit = "processes" if options.processes else "concurrency"
    for queue, consumer in consumers.items():
        if consumer.limit is not None and consumer.limit > options.slots:
            yield (
                f"queue {queue}: limit={consumer.limit} cannot be reached, because the worker has"
                f" {unit}={options.slots}"
            )
        if consumer.size > MAX_CLAIM_SIZE:
            yield (
                f"queue {queue}: size={consumer.size} cannot be reached, because a batch has at"
                f" most {MAX_CLAIM_SIZE} jobs"
            )
