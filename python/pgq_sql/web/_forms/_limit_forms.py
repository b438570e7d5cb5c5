"""The form that edits the limits of a queue or a group."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response

from ..._sql_interface._options import UNLIMITED
from .._common._format import editable, limit
from .._common._outcomes import Outcome
from .._common._queries import Row, integer
from .._common._render import render


@dataclass(frozen=True)
class Field:
    """A setting in the form. A `limit` is a number or the word unlimited."""

    label: str
    explanation: str
    kind: Literal["number", "limit", "interval"]

    def text(self, stored: object) -> str:
        """Return what the form shows for a stored value."""
        return editable(limit(stored) if self.kind == "limit" else stored)

    def value(self, text: str) -> int | str | None:
        """Parse the user's text. The server parses intervals."""
        if not text or self.kind == "interval":
            return text or None
        if self.kind == "limit" and text.lower() == "unlimited":
            return UNLIMITED
        if self.kind == "limit" and not text.isdigit():
            raise HTTPException(400, f"{self.label} must be a whole number or unlimited.")
        return integer(self.label, text)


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
