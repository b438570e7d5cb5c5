"""The form that edits the limits of a queue or a group."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from starlette.requests import Request
from starlette.responses import Response

from ..._sql_interface._options import UNLIMITED
from .._common._format import editable, limit
from .._common._input import WrongInput, interval
from .._common._outcomes import Outcome
from .._common._queries import Row
from .._common._render import render

MAX_GROUP_RATE = 1_000_000


@dataclass(frozen=True)
class Field:
    """A setting in the form. A `limit` is a number or the word unlimited."""

    label: str
    explanation: str
    kind: Literal["number", "limit", "interval"]
    most: int = 10_000
    """The largest number that the server accepts."""

    def text(self, stored: object) -> str:
        """Return what the form shows for a stored value."""
        return editable(limit(stored) if self.kind == "limit" else stored)

    def value(self, text: str) -> int | str | None:
        """Parse the user's text. An empty field is None."""
        if not text:
            return None
        if self.kind == "interval":
            return interval(self.label, text)
        if self.kind == "limit" and text.lower() == "unlimited":
            return UNLIMITED
        if not (re.fullmatch(r"[0-9]{1,18}", text) and 1 <= int(text) <= self.most):
            others = ", unlimited" if self.kind == "limit" else ""
            raise WrongInput(
                f"{self.label} must be a whole number from 1 to {self.most}{others} or empty."
            )
        return int(text)


def show_form(
    request: Request, name: str, fields: Mapping[str, Field], stored: Row, back: str
) -> Response:
    """Return the form, filled with the `stored` values."""
    values = {key: field.text(stored.get(key)) for key, field in fields.items()}
    return render(request, "limits", live=False, name=name, fields=fields, values=values, back=back)


def edits(request: Request, fields: Mapping[str, Field]) -> Row:
    """Return the values that the user edited. Another user may have changed the others."""
    form = request.state.form
    return {
        key: field.value(text)
        for key, field in fields.items()
        if (text := form.get(key, "").strip()) != form.get(f"old_{key}", "")
    }


def saved(changed: bool) -> list[Outcome]:
    """Return the outcome of a change of limits."""
    return [("limits changed" if changed else "no change", None)]
