"""More cases for `unusual_exceptions`: groups, tracebacks and invalid control exceptions."""

import _thread
import itertools
import sys
import threading
import traceback
from datetime import timedelta

from pgq_sql import DeadLetter, Retry, Snooze
from pgq_sql.worker._job._outcomes import MAX_DELAY
from support.worker.unusual_exceptions import (
    CASES,
    HOUR,
    MEGA,
    Case,
    case,
    endless,
    failing,
    hostile,
    raising,
)

# Groups


def nested(depth):
    error = ValueError("innermost")
    for _ in range(depth):
        error = ExceptionGroup("group", [error])
    assert isinstance(error, BaseException)
    return error


CASES["group in groups"] = Case(raising(nested(3000)), ("ExceptionGroup",))
CASES["group of many"] = Case(
    raising(ExceptionGroup("many", [ValueError(str(number)) for number in range(5000)])),
    ("ExceptionGroup", "many"),
)
CASES["group of hostile ones"] = Case(
    raising(BaseExceptionGroup("odd", [hostile("Mute", __str__=endless), GeneratorExit()])),
    ("BaseExceptionGroup", "odd"),
)
CASES["group of control exceptions"] = Case(
    raising(ExceptionGroup("odd", [DeadLetter(), Snooze(HOUR)])), ("ExceptionGroup",), "dead_letter"
)


# Frames


COUNT = itertools.count()


def code(filename="", name="odd", **variables):
    """Return a function that raises and whose source file does not exist."""
    # Use a unique name, because linecache caches source by file name.
    filename = filename or f"odd{next(COUNT)}.py"
    space = {"__name__": "odd", **variables}
    exec("def odd():\n  raise ValueError('odd')", space)
    odd = space["odd"]
    odd.__code__ = odd.__code__.replace(co_filename=filename, co_name=name)
    return odd


class HostileLoader:
    get_source = failing(ZeroDivisionError("no source"))


for title, act in {
    "a file name with NUL": code("a\0b.py"),
    "a file name with a surrogate": code("\udcff.py"),
    "a file name of 10 MB": code("x" * 10 * MEGA),
    "a file name of lines": code("a\nb" * 1000),
    "a file that is a device": code("/dev/null"),
    "a file that is a folder": code("/"),
    "a function name with NUL": code(name="\0"),
    "a function name with a surrogate": code(name="\ud800"),
    "a function name of 10 MB": code(name="x" * 10 * MEGA),
    "a loader that fails": code(__loader__=HostileLoader()),
    "a loader that is a number": code(__loader__=42),
    "a module name that is a number": code(__name__=42),
}.items():
    CASES[title] = Case(act, ("ValueError", "odd"))


@case("RecursionError")
def _recursion():
    return endless()


@case("ValueError", "deep")
def _deep():
    def fall(depth):
        if not depth:
            raise ValueError("deep")
        fall(depth - 1)

    fall(400)


@case("SyntaxError")
def _syntax():
    raise SyntaxError("odd", ("\0", -5, 10**9, "\ud800", None, None))


@case("SyntaxError")
def _syntax_of_a_text():
    return compile("(" * 500, "\udcff", "exec")


# Ways to raise


@case("SystemExit", "3")
def _sys_exit():
    sys.exit(3)


@case("SystemExit")
def _sys_exit_hostile():
    sys.exit(hostile("Mute", __str__=endless))


@case("SystemExit")
def _thread_exit():
    _thread.exit()


@case("TypeError")
def _not_an_exception():
    raise 42  # noqa: B016


@case("OSError")
def _file_name_of_bytes():
    raise OSError(2, None, b"\xff\x00", None, b"\xfe")


@case("FileNotFoundError")
def _no_such_file():
    return open(b"/nowhere/\xff")


@case("StopAsyncIteration")
def _generator_of_errors():
    def generate():
        yield 1

    generate().throw(StopAsyncIteration)


@case("ValueError")
def _not_picklable():
    raise ValueError(threading.Lock(), lambda: 1, sys._getframe())


@case("ValueError")
def _many_arguments():
    raise ValueError(*range(100_000))


@case("ValueError", "odd")
def _without_traceback():
    raise ValueError("odd").with_traceback(None)


@case("ValueError", "odd")
def _notes():
    error = ValueError("odd")
    error.add_note("\0\ud800" * MEGA)
    raise error


@case("AttributeError")
def _attribute_error():
    return traceback.TracebackException.nowhere


# Control exceptions with extreme or invalid attributes

DELAYS = {
    "nothing": timedelta(0),
    "the least": timedelta(microseconds=1),
    "the most": MAX_DELAY,
}
WRONG = {
    "a text": "soon",
    "a number": 5,
    "negative": timedelta(seconds=-1),
    "the end of time": timedelta.max,
    "more than the database knows": MAX_DELAY + timedelta(milliseconds=1),
    "hostile": hostile("Odd", __lt__=failing(KeyboardInterrupt())),
}


def with_delay(error, delay):
    """Change the delay after the constructor has validated it."""
    error.delay = delay
    return error


for title, delay in DELAYS.items():
    CASES[f"Retry after {title}"] = Case(raising(Retry(delay, "why")), (), "any")
    CASES[f"Snooze for {title}"] = Case(raising(Snooze(delay)), (), "any")
for title, delay in WRONG.items():
    CASES[f"Retry made with {title}"] = Case(lambda delay=delay: Retry(delay), ())
    CASES[f"Snooze made with {title}"] = Case(lambda delay=delay: Snooze(delay), ())
    CASES[f"Retry changed to {title}"] = Case(raising(with_delay(Retry(), delay)), ())
    CASES[f"Snooze changed to {title}"] = Case(raising(with_delay(Snooze(HOUR), delay)), (), "any")
CASES["Snooze changed to None"] = Case(raising(with_delay(Snooze(HOUR), None)), (), "any")

for control in (Retry, DeadLetter, Snooze):
    forgetful = type("Forgetful", (control,), {"__init__": lambda *_: None})
    CASES[f"forgetful {control.__name__}"] = Case(raising(forgetful("odd")), (), "any")
    for title, reason in {
        "None": None,
        "a number": 42,
        "bytes": b"\xff",
        "a class": object,
    }.items():
        odd = control(HOUR)
        odd.args = (reason,)
        CASES[f"{control.__name__} because of {title}"] = Case(raising(odd), (), "any")


@case("TypeError")
def _a_class_that_wants_arguments():
    raise Snooze


@case(verb="dead_letter")
def _a_class_that_wants_none():
    raise DeadLetter


@case("why")
def _retry_while_handling_an_error():
    try:
        raise KeyboardInterrupt
    except KeyboardInterrupt:
        raise Retry(HOUR, "why") from None


ALL = dict(CASES)
