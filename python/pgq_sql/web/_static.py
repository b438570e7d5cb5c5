"""Serves the dashboard's script, style sheet and icon."""

import os
from pathlib import PurePath
from typing import Any

from starlette.responses import Response
from starlette.staticfiles import StaticFiles

_TYPES = {
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}


class Static(StaticFiles):
    """Ignores the system's table of types, which any program can change on Windows."""

    def __init__(self) -> None:
        super().__init__(packages=[("pgq_sql.web", "static")])

    def file_response(
        self, full_path: str | os.PathLike[str], *arguments: Any, **options: Any
    ) -> Response:
        response = super().file_response(full_path, *arguments, **options)
        if "content-type" in response.headers:  # 304 Not Modified has none
            suffix = PurePath(full_path).suffix.lower()
            response.headers["content-type"] = _TYPES.get(suffix, "application/octet-stream")
        return response
