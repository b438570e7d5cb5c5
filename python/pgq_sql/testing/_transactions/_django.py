"""A test's transaction on a connection of Django."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from asgiref.sync import sync_to_async
from django.test import TestCase

from ._base import EndHandler, T, Transaction


class DjangoTransaction(Transaction):
    """Uses the driver's connection, which any thread may use and `assertNumQueries` ignores."""

    is_django = True

    def __init__(self, wrapper: Any) -> None:
        super().__init__(wrapper.connection)
        self._wrapper = wrapper
        self._kept_callbacks = 0
        """The number of `on_commit` callbacks that were registered before the last step ended."""

    async def run(self, function: Callable[[], T]) -> T:
        return await sync_to_async(function)()

    def begin_handler(self) -> EndHandler:
        release, earlier = super().begin_handler(), len(self._wrapper.run_on_commit)
        capture = TestCase.captureOnCommitCallbacks(using=self._wrapper.alias, execute=True)
        capture.__enter__()
        kept_outside, self._kept_callbacks = self._kept_callbacks, earlier

        def end(raised: bool) -> None:
            try:
                if self._has_failed():
                    # Undo the handler's work and callbacks without ending the test's transaction.
                    del self._wrapper.run_on_commit[self._kept_callbacks :]
                    self._roll_back_to(self._handler_savepoints[-1])
                # In a worker, the handler's transactions would have committed by now.
                capture.__exit__(None, None, None)
            finally:
                del self._wrapper.run_on_commit[earlier:]
                self._kept_callbacks = kept_outside
                release(raised)

        return end

    def keep_writes(self) -> None:
        super().keep_writes()
        self._kept_callbacks = len(self._wrapper.run_on_commit)

    def _has_failed(self) -> bool:
        return self._wrapper.needs_rollback or super()._has_failed()

    def _roll_back_to(self, name: str) -> None:
        super()._roll_back_to(name)
        self._wrapper.needs_rollback = False
