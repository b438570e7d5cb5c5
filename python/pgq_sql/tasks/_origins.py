"""Tells a declaration that runs again, after a reload or in a notebook, from a duplicate."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from types import CodeType, FrameType


@dataclass(frozen=True, slots=True)
class Origin:
    """The top-level statement that declared a task, a schedule or a queue."""

    subject: object
    """What was declared, such as the qualified name of a task's function."""
    module: object = None
    code: CodeType | None = None
    """Each import of a module, and each run of a cell, has its own code object."""
    cell: str | None = None
    """IPython compiles each statement separately, and names the file after the cell's text."""
    line: int = 0

    @classmethod
    def of_caller(cls, subject: object = None) -> Origin:
        """Return the origin of the declaration that is being made."""
        frame: FrameType | None = sys._getframe()
        while frame and frame.f_code.co_name != "<module>":
            frame = frame.f_back
        if frame is None:
            return cls(subject)
        names, code = frame.f_globals, frame.f_code
        file = names.get("__file__")
        cell = code.co_filename if "get_ipython" in names and code.co_filename != file else None
        return cls(subject, (names.get("__name__"), file), code, cell, frame.f_lineno)

    def ran_with(self, other: Origin) -> bool:
        """Return whether both are statements of one import or cell."""
        return self.code is other.code or (self.cell is not None and self.cell == other.cell)

    def repeats(self, earlier: Origin | None) -> bool:
        """Return whether this is a later run of the earlier declaration, which may be edited."""
        if earlier is None or (self.subject, self.module) != (earlier.subject, earlier.module):
            return False
        return self.code is not earlier.code and (
            not self.ran_with(earlier) or self.line == earlier.line
        )

    def __reduce__(self) -> tuple[object, ...]:
        # A child process may get a copy of the tasks, and code cannot be pickled.
        return Origin, (self.subject,)
