"""Middleware of the kinds that applications write, none of which `pickle` accepts."""

import functools
import threading

from pgq_sql import Client
from pgq_sql.tasks import Tasks

LOCK = threading.Lock()
CALLS = []


def tagged(tag, lock=None):
    """Add a tag to the handler's result, and count the calls in two ways."""

    def decorate(handler):
        import json

        @functools.wraps(handler)
        def wrapper(job, *, copy=lambda value: json.loads(json.dumps(value))):
            wrapper.calls += 1
            CALLS.append(tag)
            return [copy(handler(job)), tag, wrapper.calls, lock is LOCK]

        wrapper.calls = 0
        return wrapper

    return decorate


def exclusive(handler):
    lock = threading.Lock()

    def wrapper(job):
        with lock:
            return [handler(job), "exclusive"]

    return wrapper


def count_calls(job):
    return len(CALLS)


HANDLERS = {"q": tagged("outer", LOCK)(count_calls)}
tasks = Tasks(Client(), middleware=[tagged("outer"), exclusive])


def define(number):
    @tasks.task(f"task{number}", queue="q")
    def local():
        return number

    return local


TASKS = [define(7)]
