"""Tasks and calls whose observed behaviour must be the same on Celery and on the adapter."""

import json
import pickle
from contextvars import ContextVar
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import IntEnum
from types import SimpleNamespace
from uuid import UUID


class Size(IntEnum):
    LARGE = 3


VALUES = {
    "plain": [None, True, 7, 1.0, 1e22, "é"],
    "tuple": (1, (2,)),
    "enum": Size.LARGE,
    "keys": {1: 1, None: 2, False: 3},
    "uuid": UUID(int=7),
    "decimal": {"lines": [{"price": Decimal("9.90")}]},
    "times": [datetime(2030, 1, 2, tzinfo=UTC), datetime(2030, 1, 2), date(2030, 1, 2), time(3)],
    "bytes": [b"text", b"\xff\x00"],
    "infinite": [float("inf"), float("nan")],
    "nul": "a\x00b",
    "set": {1},
    "timedelta": timedelta(1),
    "uuid key": {UUID(int=7): 1},
}


class Declined(Exception):
    pass


def define_bases(library, note):
    """Return the base classes whose hooks call `note`."""

    class Hooks(library.Task):
        def before_start(self, task_id, args, kwargs):
            note("before_start", task_id == self.request.id, list(args), kwargs)

        def on_success(self, retval, *_):
            note("on_success", repr(retval))

        def on_retry(self, exc, _task_id, _args, _kwargs, einfo):
            retry = getattr(einfo.exception, "exc", None)
            retry = retry if hasattr(retry, "when") else einfo.exception
            note("on_retry", repr(exc), "in", retry.when)

        def on_failure(self, exc, _task_id, _args, _kwargs, einfo):
            note("on_failure", type(exc).__name__, einfo.type.__name__)

        def after_return(self, status, retval, _task_id, _args, _kwargs, einfo):
            note("after_return", status, type(retval).__name__, einfo is None)

    class Wrapping(Hooks):
        max_retries = 1
        autoretry_for = (OSError,)
        default_retry_delay = 0.1

        def __call__(self, *args, **kwargs):
            note("call", self.request.retries)
            return super().__call__(*args, **kwargs)

    class BadStart(Hooks):
        def before_start(self, *_):
            raise KeyError("hook")

    return Hooks, Wrapping, BadStart


def define(app, library, log):
    """Register the tasks. They append their events to the file `log`."""

    def note(*event):
        with log.open("a") as file:
            print(" ".join(map(str, event)), file=file)

    hooks, wrapping, bad_start = define_bases(library, note)

    @app.task
    def echo(value: str) -> int:
        note(repr(value))
        return value

    @app.task(base=hooks)
    def add(x, /, y=1, *more, **named):
        return x + y + sum(more) + sum(named.values())

    @app.task(bind=True)
    def describe(self):
        one = self.request
        tenant = (one.headers or {}).get("tenant")
        return [one.id == "mine", one.retries, one.called_directly, one.is_eager, tenant]

    @app.task(bind=True, base=hooks, max_retries=2, default_retry_delay=0.1)
    def again(self, how, n=0):
        note("run", self.request.retries, n)
        if how == "exc":
            raise self.retry(exc=Declined("no", 51), countdown=0.2, max_retries=1)
        if how == "handling":
            try:
                raise KeyError("k")
            except KeyError:
                self.retry()
        if how == "arguments":
            if self.request.retries == 0:
                self.retry(kwargs={"n": Decimal(5)})
            if self.request.retries == 1:
                self.retry()
            return n
        raise self.retry()

    @app.task(bind=True, base=hooks, autoretry_for=(Exception,), default_retry_delay=0.1)
    def automatic(self, how):
        if how == "ignore":
            raise library.exceptions.Ignore
        if how == "lower limit":
            self.retry(exc=Declined("no"), max_retries=1)
        if how == "arguments":
            self.retry(args=["changed"])
        if how == "eta":
            self.retry(args=["due"], eta=datetime(2020, 1, 1, tzinfo=timezone(timedelta(hours=8))))
        return [how, getattr(self.request, "tenant", None)]

    def failing(name, base=hooks, **options):
        @app.task(name=name, base=base, **options)
        def fail():
            raise ConnectionError("down")

        return fail

    auto = {"autoretry_for": (OSError,), "retry_jitter": False}
    failures = [
        failing("no retry"),
        failing("only max_retries", max_retries=5),
        failing("autoretry", **auto, default_retry_delay=0.1),
        failing("retry_kwargs", **auto, retry_kwargs={"max_retries": 1, "countdown": 0.2}),
        failing("backoff", **auto, retry_backoff=True, retry_backoff_max=3),
        failing("small backoff", **auto, retry_backoff=0.25, max_retries=1),
        failing("excluded", **auto, dont_autoretry_for=(ConnectionError,)),
        failing("options of the base", wrapping),
        failing("failing before_start", bad_start),
    ]
    return SimpleNamespace(
        echo=echo,
        add=add,
        describe=describe,
        again=again,
        automatic=automatic,
        failures=failures,
        **define_retry_in_hook(app, library, note),
        **define_states(app, library, hooks),
        **define_default_base(app, library),
    )


def define_retry_in_hook(app, library, note):
    # The hook notes nothing, because Celery calls it a second time in the worker's main process.
    class RetryOnFailure(library.Task):
        def on_failure(self, exc, *_):
            self.retry(exc=exc, countdown=0, max_retries=1, throw=False)

    @app.task(bind=True, base=RetryOnFailure)
    def recover(self, failures):
        note("run", self.request.retries)
        if self.request.retries < failures:
            raise Declined("no")
        return "recovered"

    return {"recover": recover}


def define_states(app, library, hooks):
    @app.task(bind=True, base=hooks)
    def report(self, state, meta):
        self.update_state(state=state, meta=meta)
        handle = self.AsyncResult(self.request.id)
        return [handle.state, handle.info]

    @app.task(bind=True, base=hooks)
    def end_as(self, state):
        meta = Declined("no", 51) if state == "FAILURE" else {"rows": 3}
        self.update_state(state=state, meta=meta)
        raise library.exceptions.Ignore

    return {"report": report, "end_as": end_as}


def define_default_base(app, library):
    """Wrap tasks in a context, as Flask applications do."""
    context = ContextVar("context", default="outside")

    class InContext(app.Task):
        def __call__(self, *args, **kwargs):
            token = context.set("inside")
            try:
                return super().__call__(*args, **kwargs)
            finally:
                context.reset(token)

    def reading_context(name, **options):
        @app.task(name=name, bind=True, **options)
        def read(self):
            return [context.get(), self.request.called_directly]

        return read

    earlier = reading_context("default base of an earlier task")
    app.Task = InContext
    later = reading_context("default base")
    explicit = reading_context("base instead of the default", base=library.Task)
    return {"context_readers": [earlier, later, explicit]}


def with_request(task, **attributes):
    task.push_request(**attributes)
    during = task.run(), task()
    task.pop_request()
    return during, task()


def state_and_info(handle, finish):
    """Observe a custom state without `get`, which would wait for ever on Celery."""
    finish(handle)
    return handle.state, handle.info


def calls(tasks, finish):
    """Return the calls by name."""
    add, again, describe = tasks.add, tasks.again, tasks.describe
    return {
        **{key: lambda one=one: tasks.echo.delay(one) for key, one in VALUES.items()},
        **{task.name: task.delay for task in tasks.failures},
        **{
            f"retry {how}": lambda how=how: again.delay(how)
            for how in ("bare", "exc", "handling", "arguments")
        },
        "name": lambda: add.name,
        "by position": lambda: add.delay(1, 2, 3, z=4),
        "by keyword": lambda: add.apply_async([1], {"y": 2}, countdown=0.1),
        "missing argument": add.delay,
        "past eta": lambda: add.apply_async([1], eta=datetime(2020, 1, 1)),
        "expired": lambda: add.apply_async([1], expires=datetime(2020, 1, 1, tzinfo=UTC)),
        "request": lambda: describe.apply_async(task_id="mine", headers={"tenant": 7}),
        "direct": lambda: add(1),
        "direct request": describe,
        "direct retry": lambda: again("bare"),
        "direct retry exc": lambda: again("exc"),
        "direct retry handling": lambda: again("handling"),
        "direct autoretry": tasks.failures[2],
        "apply": lambda: add.apply([1]),
        "apply request": describe.apply,
        "apply retry": lambda: again.apply(["exc"]),
        "apply throw": lambda: tasks.failures[0].apply(throw=True),
        "apply ignore": lambda: tasks.automatic.apply(["ignore"], throw=True),
        "apply traceback": lambda: "down" in tasks.failures[0].apply().traceback,
        **{
            f"autoretry and {how}": lambda how=how: tasks.automatic.delay(how)
            for how in ("lower limit", "arguments", "eta")
        },
        "header as attribute": lambda: tasks.automatic.apply_async([""], headers={"tenant": 7}),
        "times as text": lambda: add.apply_async(
            [1], eta="2020-01-01T00:00:00+08:00", expires="2090-01-01T00:00:00+00:00"
        ),
        "pushed request": lambda: with_request(describe, id="mine", retries=2),
        "pickled handle": lambda: pickle.loads(pickle.dumps(add.delay(1))),
        "retry in on_failure": lambda: tasks.recover.delay(failures=1),
        "retry in on_failure beyond the limit": lambda: tasks.recover.delay(failures=2),
        "progress": lambda: tasks.report.delay("PROGRESS", {"share": Decimal("0.5")}),
        "ignore after FAILURE": lambda: tasks.end_as.delay("FAILURE"),
        "ignore after SUCCESS": lambda: tasks.end_as.delay("SUCCESS"),
        "ignore after a custom state": lambda: state_and_info(
            tasks.end_as.delay("SKIPPED"), finish
        ),
        **{task.name: task.delay for task in tasks.context_readers},
        **{f"direct {task.name}": task for task in tasks.context_readers},
    }


def observe(tasks, log, finish):
    """Make each call, and return what it did. `finish` waits for the work behind a handle."""
    observed = {}
    for name, call in calls(tasks, finish).items():
        log.write_text("")
        outcome = []
        try:
            value = call()
            if hasattr(value, "state"):
                finish(value)
                outcome.append(value.state)
                value = value.get(timeout=30)
            outcome.append(repr(value))
        except Exception as error:
            own = isinstance(error, Declined | OSError | KeyError)
            outcome.append(f"raises {repr(error) if own else type(error).__name__}")
        observed[name] = [*log.read_text().splitlines(), *outcome]
    return observed


def as_text(observed):
    return json.dumps(observed, indent=1, ensure_ascii=False) + "\n"
