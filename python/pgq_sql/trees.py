"""The input format of `enqueue_tree`."""

from __future__ import annotations

from collections.abc import Sequence

from ._sql_interface._options import EnqueueOptions


class Tree(EnqueueOptions, total=False):
    """A job and its children. The other keys are named after the arguments of `enqueue`.

    A child without `queue` uses its parent's queue. Only the root can have `parent_id`, which
    attaches the tree to an existing job.
    """

    payload: object
    children: Sequence[Tree]
