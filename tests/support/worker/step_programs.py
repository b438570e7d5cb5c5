"""Random handlers that consist of steps and waits, and a model of what each must do.

A program is a JSON list of statements. The function of a step notes each call, fails in its first
`failures` calls, and notes an effect when it returns.
"""

import asyncio
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from datetime import timedelta
from functools import partial

from pgq_sql import AsyncRunningJob, Client
from support.worker.handlers import connect, note, notes, resolved

KINDS = ("step", "caught", "finally", "gather", "task group", "wait", "any", "waits", "sleep")


class DeclinedError(Exception):
    def __init__(self, step, *, code):
        super().__init__(f"{step} was declined")
        self.code = code


def generate(seed):
    rng = random.Random(seed)
    program = []
    for number in range(rng.randint(2, 5)):
        kind = rng.choice([*KINDS, "child"])
        size = rng.randint(2, 4) if kind in ("gather", "task group") else 1
        steps = [
            {"name": f"{number}.{n}", "failures": rng.choice([0, 0, 1]), "ms": rng.choice([0, 30])}
            for n in range(size)
        ]
        program.append({"kind": kind, "name": str(number), "steps": steps})
    return program


def model(program):
    """Return the program's effects, each of which happens once, and its result."""
    effects, result = [], []
    for statement in program:
        kind, name, steps = statement["kind"], statement["name"], statement["steps"]
        done = [step["name"] for step in steps]
        if kind == "caught" and steps[0]["failures"]:
            done = [f"{name} fallback 402"]
        elif kind == "finally":
            effects.append(f"{name} clean-up")
        elif kind in ("wait", "any", "waits", "sleep", "child"):
            done = []
            result.append({"wait": name, "any": f"{name}b", "waits": [name, f"{name}b"]}.get(kind))
        effects += done
        result += done
    return sorted(effects), result


def signals_of(program):
    """Return the signals to send, in order. Each has its name as its value."""
    names = {"wait": [""], "any": ["b"], "waits": ["b", ""]}
    return [one["name"] + end for one in program for end in names.get(one["kind"], [])]


def attempt(job, name, failures):
    with connect() as conn:
        calls = notes(conn, job.job_id).count(f"call {name}")
    note(job.job_id, f"call {name}")
    if calls < failures:
        raise DeclinedError(name, code=402)
    note(job.job_id, f"effect {name}")
    return name


def step(job, name, failures=0, ms=0):
    async def after_a_pause():
        await asyncio.sleep(ms / 1000)
        return attempt(job, name, failures)

    if isinstance(job, AsyncRunningJob):
        return job.step(name, after_a_pause)
    return job.step(name, partial(attempt, job, name, failures))


async def side_by_side(job, kind, steps):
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


def add_child(job):
    with Client() as client:
        client.enqueue("children", parent_id=job.job_id)


async def run_statement(job, kind, name, steps):
    match kind:
        case "step":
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
    return [await resolved(job.step(name, partial(add_child, job)))]


async def run_program(job, program):
    result = []
    for statement in program:
        result += await run_statement(job, **statement)
    return result
