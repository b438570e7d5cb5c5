"""Serves the dashboard's scripts, style sheet and icon from memory.

Starlette's `StaticFiles` needs an event loop. It also takes the types from the system's table,
which any program can change on Windows.
"""

from hashlib import sha256
from importlib.resources import files
from pathlib import PurePath

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

_TYPES = {
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}


def static_routes() -> list[Route]:
    """Return a route for each static file."""
    folder = files("pgq_sql.web") / "static"
    return [_route(file.name, file.read_bytes()) for file in folder.iterdir() if file.is_file()]


def _route(name: str, content: bytes) -> Route:
    media_type = _TYPES.get(PurePath(name).suffix, "application/octet-stream")
    etag = f'"{sha256(content).hexdigest()}"'

    async def static_file(request: Request) -> Response:
        # The header can list several tags, and a proxy that compresses adds the prefix W/.
        if etag in request.headers.get("if-none-match", ""):
            return Response(status_code=304, headers={"ETag": etag})
        return Response(content, headers={"ETag": etag}, media_type=media_type)

    return Route(f"/{name}", static_file)
