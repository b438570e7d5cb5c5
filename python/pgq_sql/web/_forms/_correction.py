"""Returns a form that has a wrong value, so that the user can correct it."""

from __future__ import annotations

from collections.abc import Callable

from starlette.requests import Request
from starlette.responses import Response

from ...errors import InvalidArgument
from .._common._database import describe
from .._common._input import WrongInput

View = Callable[[Request], Response]


def correctable(view: View) -> View:
    """Wrap a view that shows a form for GET, and applies it for POST."""

    def respond(request: Request) -> Response:
        if request.method != "POST":
            return view(request)
        try:
            return view(request)
        except WrongInput as error:
            status, problem = error.status_code, error.detail
        except InvalidArgument as error:
            status, problem = describe(error)
        # The state of the copy has the submitted form, from which the page fills its fields.
        state = request.scope["state"] | {"form_problem": problem}
        response = view(Request({**request.scope, "method": "GET", "state": state}))
        response.status_code = status
        return response

    return respond
