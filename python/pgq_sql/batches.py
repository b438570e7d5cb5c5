"""The options of one job of `enqueue_many`."""

from __future__ import annotations

from ._sql_interface._options import ItemOptions


class BatchItem(ItemOptions, total=False):
    """Arguments of `enqueue` that override those of the batch. None keeps the batch's value."""

    parent_id: int | None
