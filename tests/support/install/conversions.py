"""Converts values in every way that the package does, so that two releases can be compared.

As a program, it reads pickled values and writes the pickled outcomes of the package on its path.
"""

import json
import pickle
import sys
import warnings
from datetime import date
from decimal import Decimal
from functools import cache
from typing import Any

from pydantic import BaseModel

from pgq_sql import Client
from pgq_sql._db._json import Unstorable, as_stored, dumps
from pgq_sql.celery import _json as celery_json
from pgq_sql.tasks import Tasks
from pgq_sql.worker._steps._step_values import StepValue


class Event(BaseModel):
    data: Any
    day: date = date(2030, 1, 1)


ANNOTATIONS = [
    *(Any, dict, list, dict[str, Any], list[dict], list[Any] | None, dict[str, list], Event),
    *(str, int, float, list[float], Decimal, list[Decimal], dict[str, Decimal]),
]
tasks = Tasks(Client("host=/nonexistent"))


@cache
def codec(annotation):
    def echo(value):
        return value

    echo.__annotations__ = {"value": annotation, "return": annotation}
    return tasks.task(f"echo{ANNOTATIONS.index(annotation)}", queue="q")(echo)._codec()


def outcome(convert, *arguments):
    """Return the result or the error, and the warnings, as text that shows types and key order."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            result = "value", ascii(convert(*arguments))
        except Exception as error:
            result = "error", ascii((type(error), str(error), getattr(error, "hint", None)))
    return *result, [ascii(one.message) for one in caught]


def stored_and_decoded(encoded, decode):
    text = dumps(encoded)
    return text, decode(as_stored(json.loads(text)))


def as_argument(annotation, value):
    encoded = codec(annotation).encode([value], {}, tasks._clients)
    return stored_and_decoded(encoded, codec(annotation).decode)


def as_result(annotation, value):
    encoded = codec(annotation).encode_result(value, tasks._clients)
    if isinstance(encoded, Unstorable):
        return encoded.reason.partition(". ")[0]  # package 0.10 omits the hint
    return stored_and_decoded(encoded, codec(annotation).result.decode)


def as_foreign_payload(annotation, value):
    return codec(annotation).decode({"value": value})


def as_step(annotation, value):
    step = StepValue("step", annotation)
    text = step.encode(value)
    return text, step.decode(text)


def as_celery_argument(value):
    encoded = celery_json.encode({"first": [1], "value": value, "last": date(2030, 1, 1)})
    return stored_and_decoded(encoded, celery_json.decode)


def as_django_argument(value):
    return as_json((value,)), as_json({"value": value})


def outcomes(value):
    found = {
        "Celery": outcome(as_celery_argument, value),
        "Django": outcome(as_django_argument, value),
        "step without a type": outcome(as_step, None, value),
    }
    for annotation in ANNOTATIONS:
        given = Event(data=value) if annotation is Event else value
        for convert in as_argument, as_result, as_foreign_payload, as_step:
            found[f"{convert.__name__} {annotation}"] = outcome(convert, annotation, given)
    return found


if __name__ == "__main__":
    from django.conf import settings

    settings.configure()
    from pgq_sql.django._backend._jobs import as_json

    while sys.stdin.buffer.peek():
        pickle.dump(outcomes(pickle.load(sys.stdin.buffer)), sys.stdout.buffer)
        sys.stdout.buffer.flush()
