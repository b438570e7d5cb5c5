"""Describes where a running handler is, for the record of a timeout, a crash or a blocked loop.

The worker only prints these frames. It reads no local variable and no source file.
"""

from __future__ import annotations

import asyncio
import logging
import os
import sys
import threading
import weakref
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from itertools import dropwhile, groupby, islice
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

from .._runtime._log import log_job
from ._held_job import HeldJob, current_work
from ._traceback import INSTALLED, MAX_FRAMES, STANDARD

SHOWN_AT_EACH_END = 7
"""The number of innermost frames, and of outermost ones, that a location shows."""

_PACKAGE_FOLDER = f"{Path(__file__).parents[2]}{os.sep}"


class Frame(NamedTuple):
    """One entry of a stack. Every stack in this module begins with the innermost frame."""

    file: str
    line: int
    function: str


def note_thread(job: HeldJob) -> None:
    """Record that the calling thread runs the job's handler."""
    job._state.runs_in = threading.get_ident(), None


def note_task(job: HeldJob) -> None:
    """Record that the current asyncio task runs the job's handler."""
    task = asyncio.current_task()
    # The reference is weak, because the task's context refers to the job.
    job._state.runs_in = threading.get_ident(), None if task is None else weakref.ref(task)
    job._state.loop = weakref.ref(asyncio.get_running_loop())


def note_loop(loop: asyncio.AbstractEventLoop) -> None:
    """Record that the current handler waits for a loop, which may be too busy to start its task."""
    if isinstance(job := current_work.get(None), HeldJob):
        job._state.loop = weakref.ref(loop)


def loop_of(jobs: Iterable[HeldJob]) -> asyncio.AbstractEventLoop | None:
    """Return the event loop that the jobs' handlers use in this process, if any."""
    return next((job._state.loop() for job in jobs if job._state.loop is not None), None)


def continuing_here(*, is_task: bool) -> ExitStack:
    """Record until the block ends that the handler waits for the calling thread or task."""
    stack = ExitStack()
    if isinstance(job := current_work.get(None), HeldJob):
        stack.callback(setattr, job._state, "runs_in", job._state.runs_in)
        (note_task if is_task else note_thread)(job)
    return stack


def runs_in_thread(jobs: Iterable[HeldJob]) -> bool:
    """Return whether the jobs' handler is in a thread, and not in an asyncio task."""
    return any(job._state.runs_in is not None and job._state.runs_in[1] is None for job in jobs)


def locate(jobs: Sequence[HeldJob]) -> str:
    """Describe where the handler of a call is, or return "" if it does not run in this process."""
    # Of a batch, only the first job that could be decoded has the value.
    runs_in = next(filter(None, (job._state.runs_in for job in jobs)), None)
    if runs_in is None:
        return ""
    thread, task = runs_in
    try:
        frames = _thread_frames(thread) if task is None else _task_frames(thread, task())
        stack = _stack_of(frames)
    except Exception:
        return ""  # the attributes of an awaitable can run the application's code
    return describe_stack(stack)


def locate_loop(thread: int | None, task: asyncio.Task[Any] | None) -> str:
    """Describe where a loop's thread is, within its current task if any, or return ""."""
    if thread is None:
        return ""
    outermost = None if task is None else getattr(task.get_coro(), "cr_frame", None)
    stack = _stack_of(_thread_frames(thread, outermost))
    # `describe_stack` would omit the code that calls this package, such as a blocked request.
    return describe_stack([frame for frame in stack if not is_ours(frame)])


def log_location(job: HeldJob, location: str) -> None:
    """Log a location, unless it is empty."""
    if location:
        # At a higher level, an error tracker could create a second event for the failure.
        log_job(logging.INFO, job, "the handler was in %s", location)


def describe_stack(stack: Sequence[Frame]) -> str:
    """Return the handler's part of a stack in one line, which is empty if there is no such part."""
    frames = (frame for frame, _ in groupby(_handler_frames(stack)))  # shortens a recursion
    texts = [f"{one.function} ({one.file}:{one.line})" for one in frames]
    if len(texts) > 2 * SHOWN_AT_EACH_END:
        texts[SHOWN_AT_EACH_END:-SHOWN_AT_EACH_END] = ["..."]
    return ", from ".join(texts)


def is_ours(frame: Frame) -> bool:
    """Return whether the frame runs code of this package."""
    return frame.file.startswith(_PACKAGE_FOLDER)


def _stack_of(frames: Iterable[FrameType]) -> list[Frame]:
    return [Frame(one.f_code.co_filename, one.f_lineno or 0, one.f_code.co_name) for one in frames]


def _handler_frames(stack: Sequence[Frame]) -> list[Frame]:
    """Remove this package's frames, and the others that lead to the handler."""
    inwards = list(reversed(stack))
    entry = next((n for n, frame in enumerate(inwards) if is_ours(frame)), 0)
    called = [frame for frame in inwards[entry:] if not is_ours(frame)]
    return list(dropwhile(_is_in_standard_library, called))[::-1]


def _is_in_standard_library(frame: Frame) -> bool:
    return frame.file.startswith(STANDARD) and not INSTALLED.search(frame.file)


def _thread_frames(thread: int, outermost: FrameType | None = None) -> list[FrameType]:
    frames: list[FrameType] = []
    frame = sys._current_frames().get(thread)
    while frame is not None and len(frames) < MAX_FRAMES:
        frames.append(frame)
        frame = None if frame is outermost else frame.f_back
    return frames


def _task_frames(thread: int, task: asyncio.Task[Any] | None) -> list[FrameType]:
    if task is None or task.done():
        return []
    coroutine: Any = task.get_coro()
    running = _thread_frames(thread, coroutine.cr_frame)
    if coroutine.cr_frame in running:
        return running  # the task is using the event loop, and may be blocking it
    # `Task.get_stack` would return only the outermost frame of a suspended coroutine.
    return list(islice(_awaited_frames(coroutine), MAX_FRAMES))[::-1]


def _awaited_frames(awaitable: Any) -> Iterator[FrameType]:
    while (frame := getattr(awaitable, "cr_frame", None)) is not None:
        yield frame
        awaitable = awaitable.cr_await
