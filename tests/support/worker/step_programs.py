"""Random handlers that consist of steps and waits, and a model of what each must do.

A program is a JSON list of statements. The function of a step notes each call, fails in its first
`failures` calls, and notes an effect when it returns. A statement can be interrupted once,
by a crash or by the job's death, after which the test redrives the job.
"""

import asyncio
import os
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from datetime import timedelta
from functools import partial

from pgq_sql import AbandonLease, AsyncRunningJob, Client, DeadLetter, StepFailed
from support.worker.handlers import connect, note, notes, resolved

KINDS = ("step", "caught", "finally", "gather", "task group", "wait", "any", "waits", "sleep")
WITH_ATTEMPTS = ("uncaught", "saga", "declined", "gathered sagas", "grouped sagas")
CONCURRENT = ("gather", "task group", "gathered sagas", "grouped sagas")


class DeclinedError(Exception):
    def __init__(self, step, *, code):
        super().__init__(f"{step} was declined")
        self.code = code


def generate(seed, *, may_exit=False):
    """Return a program. With `may_exit`, its crashes end the handler's process."""
    rng = random.Random(seed)
    program = []
    for number in range(rng.randint(2, 5)):
        kind = rng.choice([*KINDS, *WITH_ATTEMPTS, "saga", "child", "children", "children"])
        size = rng.randint(2, 4) if kind in CONCURRENT else 1
        steps = [
            {"name": f"{number}.{n}", "failures": rng.choice([0, 0, 1]), "ms": rng.choice([0, 30])}
            for n in range(size)
        ]
        for one in steps if kind in WITH_ATTEMPTS else ():
            one |= {"failures": rng.randint(0, 3), "max_attempts": rng.randint(1, 3)}
        statement = {"kind": kind, "name": str(number), "steps": steps}
        if rng.random() < 0.5:
            points = ["caught", "compensated"] if kind in ("saga", "declined") else []
            points += ["added"] if kind == "children" else []
            how = rng.choice(["exit" if may_exit else "crash", "death"])
            statement["interruption"] = [rng.choice([*points, *points, "after"]), how]
        program.append(statement | ({"children": rng.randint(0, 2)} if kind == "children" else {}))
    return program


def model(program):
    """Return the program's effects, each of which happens once, and its result."""
    effects, result, children = [], [], 0
    for statement in program:
        kind, name, steps = statement["kind"], statement["name"], statement["steps"]
        done = [step["name"] for step in steps]
        children += statement.get("children", kind == "child")
        if kind == "caught" and steps[0]["failures"]:
            done = [f"{name} fallback 402"]
        elif kind in WITH_ATTEMPTS:
            done = [model_of_step(statement, step)[0] for step in steps]
        elif kind == "finally":
            effects.append(f"{name} clean-up")
        elif kind == "children":
            done = []
            result.append(["acked"] * children)
        elif kind in ("wait", "any", "waits", "sleep", "child"):
            done = []
            result.append({"wait": name, "any": f"{name}b", "waits": [name, f"{name}b"]}.get(kind))
        effects += done
        result += done
    return sorted(effects), result


def model_of_step(statement, step):
    """Return the effect of a step that has its own attempts, and the number of its calls."""
    kind, name, failures = statement["kind"], step["name"], step["failures"]
    limit = 1 if kind == "declined" else step["max_attempts"]
    # Only a redrive before the compensation gives the step new attempts.
    if statement.get("interruption") == ["caught", "death"]:
        limit *= 2
    if kind == "uncaught" or failures < limit:
        return name, failures + 1
    if kind == "declined":
        return f"undo {name} StepFailed no funds [402]", limit
    return f"undo {name} DeclinedError {name} was declined None", limit


def calls_of(program):
    """Return how often the function of each step with its own attempts is called."""
    counted = [one for one in program if one["kind"] in WITH_ATTEMPTS]
    return {step["name"]: model_of_step(one, step)[1] for one in counted for step in one["steps"]}


def deaths_of(program):
    """Return how often the job is dead-lettered."""
    deaths = 0
    for statement in program:
        kind, step = statement["kind"], statement["steps"][0]
        point, how = statement.get("interruption", [None, None])
        if kind == "uncaught":
            deaths += step["failures"] // step["max_attempts"]
        if how == "death" and point in ("caught", "compensated"):
            deaths += step["failures"] >= (1 if kind == "declined" else step["max_attempts"])
        elif how == "death":
            deaths += 1
    return deaths


def signals_of(program):
    """Return the signals to send, in order. Each has its name as its value."""
    names = {"wait": [""], "any": ["b"], "waits": ["b", ""]}
    return [one["name"] + end for one in program for end in names.get(one["kind"], [])]


def attempt(job, name, failures, is_final):
    with connect() as conn:
        calls = notes(conn, job.job_id).count(f"call {name}")
    note(job.job_id, f"call {name}")
    if calls < failures:
        raise StepFailed("no funds", [402]) if is_final else DeclinedError(name, code=402)
    note(job.job_id, f"effect {name}")
    return name


def step(job, name, failures=0, ms=0, *, is_final=False, **options):
    async def after_a_pause():
        await asyncio.sleep(ms / 1000)
        return attempt(job, name, failures, is_final)

    if isinstance(job, AsyncRunningJob):
        return job.step(name, after_a_pause, **options)
    return job.step(name, partial(attempt, job, name, failures, is_final), **options)


def interrupt(job, name, interruption, point):
    """End the run, if it is the first to reach the point at which the statement is interrupted."""
    if interruption is None or interruption[0] != point:
        return
    with connect() as conn:
        if f"interrupted {name}" in notes(conn, job.job_id):
            return
    note(job.job_id, f"interrupted {name}")
    if interruption[1] == "exit":
        os._exit(1)
    if interruption[1] == "death":
        raise DeadLetter("interrupted")
    # The claim ends without a settlement by the worker, as it does when a lease expires.
    with Client() as client:
        client.release(job.job_id, job.token)
    raise AbandonLease


async def saga(job, reach=lambda _: None, **options):
    try:
        return await resolved(step(job, **options))
    except StepFailed as error:
        reach("caught")
        name = f"undo {error.step} {error.exception} {error.message} {error.data}"
        result = await resolved(step(job, name))
        reach("compensated")
        return result


def concurrent_saga(job, **options):
    coroutine = saga(job, **options)
    return coroutine if isinstance(job, AsyncRunningJob) else asyncio.run(coroutine)


async def side_by_side(job, kind, steps, step=step):
    if not isinstance(job, AsyncRunningJob):
        # The handler does not wait for the other threads if one of them fails.
        with ThreadPoolExecutor(4) if kind == "task group" else nullcontext() as pool:
            pool = pool or ThreadPoolExecutor(4)
            futures = [pool.submit(step, job, **one) for one in steps]
            pool.shutdown(wait=False)
            return [future.result() for future in futures]
    if kind == "gather":
        return await asyncio.gather(*(step(job, **one) for one in steps))
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(step(job, **one)) for one in steps]
    return [task.result() for task in tasks]


def add_children(job, count):
    with Client() as client:
        client.enqueue_many("children", [{}] * count, parent_id=job.job_id)


async def run_statement(job, reach, kind, name, steps, children=1):
    match kind:
        case "saga" | "declined":
            return [await saga(job, reach, is_final=kind == "declined", **steps[0])]
        case "gathered sagas" | "grouped sagas":
            how = "gather" if kind == "gathered sagas" else "task group"
            return await side_by_side(job, how, steps, concurrent_saga)
        case "children":
            await resolved(job.step(name, partial(add_children, job, children)))
            reach("added")
            return [[child.outcome for child in await resolved(job.wait_for_children())]]
        case "step" | "uncaught":
            return [await resolved(step(job, **steps[0]))]
        case "caught":
            try:
                return [await resolved(step(job, **steps[0]))]
            except DeclinedError as error:
                return [await resolved(step(job, f"{name} fallback {error.code}"))]
        case "finally":
            try:
                return [await resolved(step(job, **steps[0]))]
            finally:
                await resolved(step(job, f"{name} clean-up"))
        case "gather" | "task group":
            return await side_by_side(job, kind, steps)
        case "wait":
            return [await resolved(job.wait_for(name))]
        case "any":
            signal, value = await resolved(job.wait_for_any(name, [f"{name}a", f"{name}b"]))
            return [signal if signal == value else "another value"]
        case "waits" if isinstance(job, AsyncRunningJob):
            return [await asyncio.gather(job.wait_for(name), job.wait_for(f"{name}b"))]
        case "waits":
            return [[job.wait_for(name), job.wait_for(f"{name}b")]]
        case "sleep":
            return [await resolved(job.sleep(name, timedelta(milliseconds=20)))]
    return [await resolved(job.step(name, partial(add_children, job, children)))]


async def run_program(job, program):
    result = []
    for statement in program:
        arguments = dict(statement)
        reach = partial(interrupt, job, statement["name"], arguments.pop("interruption", None))
        result += await run_statement(job, reach, **arguments)
        reach("after")
    return result
